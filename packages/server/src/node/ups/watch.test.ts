import { expect, it } from 'vitest';
import { textNumber } from '../../host/health-check.ts';
import { parseReading } from './nut.ts';
import { parseUpsSettings, shutdownCommand } from './service.ts';
import { type UpsParts, UpsWatch } from './watch.ts';

/** Returns the flags and the runtime of a UPS at a time, or nothing if it cannot be read. */
type Script = (now: number, source: string) => [string, number?] | undefined;

/** Polls until the first shutdown, for up to 20 minutes. */
async function simulate(option: string, script: Script, parts: Partial<UpsParts> = {}) {
  let now = 0;
  let shutdown = '';
  const watch = new UpsWatch({
    settings: () => parseUpsSettings(option),
    async read(source) {
      const values = script(now, source);
      if (!values) throw new Error('unreachable');
      return { flags: values[0].split(' '), runtimeSeconds: values[1], chargePercent: 100 };
    },
    nowSeconds: () => now,
    rank: () => 0,
    isShuttingDown: () => false,
    shutDown(scope, seconds) {
      shutdown = `${scope} at ${now} within ${seconds}`;
    },
    requestPowerCycle() {},
    onFindingsChanged() {},
    ...parts,
  });
  for (; now < 1200 && !shutdown; now += 5) await watch.round();
  const findings = (await watch.findings()).map(({ id, severity }) => `${id.split('-')[1]} ${severity}`);
  return { shutdown, findings, watch };
}

const draining: Script = (now) => ['OB', 900 - now];

it.each<[string, string, Script, string]>([
  ['the runtime falls to timeout plus reserve', 'a@h', draining, 'cluster at 605 within 120'],
  ['a small UPS stays on battery', 'a@h', (now) => ['OB', 280 - now], 'cluster at 20 within 120'],
  ['the battery is already weak', 'a@h', () => ['OB', 100], 'cluster at 5 within 40'],
  ['a UPS without an estimate runs low', 'a@h', () => ['OB LB'], 'cluster at 5 within 60'],
  ['the time on battery is over', 'a@h,after=60,shutdown=node', draining, 'node at 65 within 120'],
  [
    'contact is lost on battery',
    'a@h',
    (now) => (now ? undefined : ['OB', 900]),
    'cluster at 605 within 120',
  ],
  [
    'contact is lost without an estimate',
    'a@h',
    (now) => (now ? undefined : ['OB']),
    'cluster at 70 within 120',
  ],
  ['the server forces it', 'a@h', () => ['FSD OL', 900], 'cluster at 5 within 60'],
  [
    'the redundant UPS is off',
    'a@h;b@h',
    (_, source) => [source === 'a@h' ? 'OB LB' : 'OFF'],
    'cluster at 5 within 60',
  ],
])('shuts down when %s', async (_title, option, script, expected) => {
  expect((await simulate(option, script)).shutdown).toBe(expected);
});

it.each<[string, string, Script, string[]]>([
  ['power returns in time', 'a@h', (now) => (now < 590 ? ['OB', 900 - now] : ['OL', 900]), []],
  ['a single reading is low', 'a@h', (now) => [now % 100 ? 'OL' : 'OB LB'], []],
  ['a small UPS tests itself', 'a@h', (now) => [now <= 10 ? 'OB' : 'OL', 280], ['runtime info']],
  ['an empty battery charges', 'a@h', () => ['OL LB CHRG'], []],
  ['the UPS calibrates', 'a@h', () => ['OB LB CAL'], []],
  ['contact is lost on mains power', 'a@h', (now) => (now ? undefined : ['OL', 900]), ['contact warning']],
  [
    'the redundant UPS has power',
    'a@h;b@h',
    (_, source) => [source === 'a@h' ? 'OB LB' : 'OL'],
    ['power danger'],
  ],
  ['the shutdown is off', 'a@h,shutdown=none', () => ['OB LB'], ['power danger']],
  [
    'the UPS is worn out',
    'a@h',
    () => ['OL RB OVER', 200],
    ['battery warning', 'output warning', 'runtime info'],
  ],
])('keeps running when %s', async (_title, option, script, findings) => {
  expect(await simulate(option, script)).toMatchObject({ shutdown: '', findings });
});

it('forces no health round for a NUT server that starts late, a worn battery or a self-test', async () => {
  let changes = 0;
  const script: Script = (now) => (now < 90 ? undefined : [now >= 100 && now <= 110 ? 'OB' : 'OL RB', 900]);
  await simulate('a@h', script, { onFindingsChanged: () => void changes++ });
  expect(changes).toBe(0);
});

it('lets a preceding node start the shutdown, and takes over if that does not end', async () => {
  expect((await simulate('a@h', draining, { rank: () => 1 })).shutdown).toBe('cluster at 620 within 120');
  expect((await simulate('a@h', draining, { isShuttingDown: () => true })).shutdown).toBe(
    'cluster at 765 within 75',
  );
});

it.each([
  ['the guests resume', 200, 200],
  ['the node fails to power off', 9999, 445],
])('requests a power cycle during the shutdown, and withdraws it if %s', async (_title, resumeAt, end) => {
  let time = 0;
  const requests: string[] = [];
  const script: Script = (now) => {
    time = now;
    return [now >= 100 && now < 150 ? 'OB LB' : 'OL'];
  };
  await simulate('a@h', script, {
    shutDown() {},
    isShuttingDown: () => time > 105 && time < resumeAt,
    requestPowerCycle: (isWanted) => void requests.push(`${isWanted} at ${time}`),
  });
  expect(requests).toEqual(['false at 0', 'true at 100', `false at ${end}`]);
});

it('shuts down the remaining guests at once if the shutdown of a node is overdue', () => {
  expect(shutdownCommand('node', 120, false).join(' ')).toBe('pvenode power shutdown');
  expect(shutdownCommand('node', 75, true).join(' ')).toBe('pvenode stopall --at-once 1 --timeout 75');
});

it.each(['ups', 'a b@h', 'a@h\nFSD a', 'a@h;', 'a@h,timeout=0'])('rejects the option %j', (option) => {
  expect(() => parseUpsSettings(option)).toThrow();
});

it('resolves the outage of one UPS while the other cannot be read', async () => {
  const { watch } = await simulate('a@h;b@h', (_, source) => (source === 'a@h' ? ['OL'] : undefined));
  expect(['a@h', 'b@h'].map((source) => watch.canResolve(`ups-power-${textNumber(source)}`))).toEqual([
    true,
    false,
  ]);
});

it.each([
  ['OL DISCHRG', '0.0', '80', 'OB'],
  ['OL DISCHRG', '232.0', '80', 'OL'],
  ['OL DISCHRG', '', '80', 'OL'],
  ['OL DISCHRG', '0.0', '100', 'OL'],
  ['OL CHRG', '0.0', '80', 'OL'],
])('reads %s with input voltage %j and charge %s as %s', (status, volts, charge, flag) => {
  const response = `VAR a ups.status "${status}"\nVAR a input.voltage "${volts}"\nVAR a battery.charge "${charge}"\n`;
  expect(parseReading(response).flags[0]).toBe(flag);
});
