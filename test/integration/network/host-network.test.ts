/**
 * Tests trial changes to the host network with real traffic. After any configuration mistake, the node must
 * become reachable again and its guests must stay connected.
 *
 * @module-tag safety
 */
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readPidFile } from '../../../packages/server/src/host/process/pidfile.ts';
import { uptime } from '../../../packages/server/src/host/process/procfs.ts';
import { readTrial } from '../../../packages/server/src/network/host/trial/state.ts';
import { confirmNetworkChange, NetworkMachine, onePort } from '../../support/network/network-machine.ts';
import { openPortRelay } from '../../support/network/port-relay.ts';
import { ApiSession } from '../../support/node/api-session.ts';
import { waitFor } from '../../support/node/wait.ts';

interface Change {
  readonly diff: string[];
  readonly problems: { severity: string; text: string }[];
  readonly trial?: { phase: string; remaining: number; checks: object[]; log: string[] };
}

const path = '/nodes/machine/network';
const code = 'a-code-of-the-browser';
const node = '198.51.100.10';

let machine: NetworkMachine;
let admin: ApiSession;
let original: string;
/** The time of a trial includes loading, so the first test adds what that takes on this machine. */
let shortTrialSeconds = 5;

beforeAll(async () => {
  machine = await NetworkMachine.create({ ...onePort, packages: ['isc-dhcp-client'] });
  admin = await machine.startNode();
  original = await readFile(machine.interfaces, 'utf8');
}, 120_000);
afterAll(async () => {
  admin?.close();
  await machine?.remove();
});

const setBridge = (fields: Record<string, string | number>) =>
  admin.call('PUT', `${path}/vmbr0`, { type: 'bridge', ...fields });
const apply = (more = {}) =>
  admin.call<string>('PUT', path, { 'confirmation-code': code, 'revert-after': shortTrialSeconds, ...more });
const change = () => admin.get<Change>(`${path}/pending-change`);
/** Appends the state of the trial to a timeout message. */
const withTrialState = (what: string) => () =>
  `${what}; the trial: ${JSON.stringify(readTrial(`${machine.dataDir}/network-trial`))}`;
/**
 * Waits for a trial phase by reading it from disk. An API request sent while the node is unreachable would
 * stall on TCP retransmission.
 */
const waitForPhase = (wanted: string) =>
  waitFor(async () => (readTrial(`${machine.dataDir}/network-trial`)?.phase === wanted ? true : undefined), {
    timeout: 45,
    what: withTrialState(`the trial to be ${wanted}`),
  });
const pings = (address: string) =>
  machine.outside.run('busybox', 'ping', '-c', '1', '-W', '1', address).then(
    () => true,
    () => undefined,
  );
const waitForOutage = () =>
  waitFor(async () => ((await pings(node)) ? undefined : true), {
    timeout: 20,
    what: withTrialState('the node to be cut off'),
  });
const kill = (file: string) => process.kill(readPidFile(`${machine.dataDir}/${file}`)?.pid ?? 0, 'SIGKILL');
const waitForPing = (address: string) =>
  waitFor(() => pings(address), {
    timeout: 40,
    every: 200,
    what: withTrialState(`an answer of ${address}`),
  });

test('shows a change as a diff, applies it, and keeps it once confirmed by an unauthenticated request', async () => {
  await setBridge({ cidr6: '2001:db8::10/64' });
  const { diff, problems } = await change();
  expect(diff).toEqual([
    '+\tbridge-ports-condone-regex ^(tap|veth|fwpr)',
    '+',
    '+iface vmbr0 inet6 static',
    '+\taddress 2001:db8::10/64',
  ]);
  expect(problems).toEqual([]);
  const begin = performance.now();
  const upid = await apply({ 'revert-after': 45 });
  await waitForPhase('waiting');
  shortTrialSeconds = Math.min(25, 4 + Math.ceil((performance.now() - begin) / 1000));
  expect(await readFile(machine.interfaces, 'utf8')).toBe(original);
  expect(await machine.inside.run('ip', 'address', 'show', 'vmbr0')).toContain('2001:db8::10/64');
  expect(await machine.outside.pings('198.51.100.20')).toBe(true);
  const [traffic] = await admin.get<Record<string, string>[]>('/nodes/machine/netstat');
  expect(traffic).toMatchObject({ vmid: '900', dev: 'net0', in: expect.stringMatching(/^[1-9]\d+$/) });
  await confirmNetworkChange(admin, code);
  expect((await admin.waitForTask(upid)).exitstatus).toBe('OK');
  original = await readFile(machine.interfaces, 'utf8');
  expect(original).toContain('# Management\nauto vmbr0');
  expect(original).toContain('\taddress 2001:db8::10/64\n');
  expect((await change()).diff).toEqual([]);
}, 60_000);

test('reverts a wrong address automatically and restores access to the node and the guest', async () => {
  await setBridge({ cidr: '203.0.113.10/24', gateway: '203.0.113.1' });
  await apply();
  await waitForOutage();
  await Promise.all([waitForPing(node), waitForPing('198.51.100.20')]);
  await waitForPhase('reverted');
  expect(await readFile(machine.interfaces, 'utf8')).toBe(original);
  // The reverted change stays pending, so that the user can correct it.
  expect((await change()).diff).toContain('+\taddress 203.0.113.10/24');
  await admin.call('DELETE', path);
}, 60_000);

test('reverts the removal of the bridge port even if the daemon is killed', async () => {
  await setBridge({ bridge_ports: 'eno2' });
  await apply();
  await waitForOutage();
  kill('run/daemon.pid');
  await Promise.all([waitForPing(node), waitForPing('198.51.100.20')]);
  await waitForPhase('reverted');
  admin.close();
  admin = await machine.startNode();
  await admin.call('DELETE', path);
}, 60_000);

test('refuses to confirm a change with an unreachable gateway', async () => {
  await setBridge({ gateway: '198.51.100.99' });
  const upid = await apply({ 'revert-after': 45 });
  await waitForPhase('waiting');
  await expect(confirmNetworkChange(admin)).rejects.toThrow(/no longer respond.*198\.51\.100\.99/);
  await admin.call('DELETE', `${path}/pending-change`);
  expect((await admin.waitForTask(upid)).exitstatus).toMatch(/reverted/);
  expect(await machine.inside.run('ip', 'route')).toContain('default via 198.51.100.1 ');
  await admin.call('DELETE', path);
}, 60_000);

test('reverts on the next daemon start if the trial process was killed too', async () => {
  await setBridge({ cidr: '203.0.113.10/24', gateway: '203.0.113.1' });
  await apply({ 'revert-after': 45 });
  await waitForOutage();
  kill('run/daemon.pid');
  kill('network-trial/pid');
  admin.close();
  admin = await machine.startNode();
  await waitForPhase('reverted');
  await admin.call('DELETE', path);
}, 60_000);

test('reverts if the trial process is killed after its task was stopped', async () => {
  await setBridge({ comments: 'orphaned trial' });
  const upid = await apply({ 'revert-after': 45 });
  await waitForPhase('waiting');
  await admin.call('DELETE', path.replace(/network$/, `tasks/${encodeURIComponent(upid)}`));
  await admin.waitForTask(upid);
  kill('network-trial/pid');
  await waitForPhase('reverted');
  expect(String(readTrial(`${machine.dataDir}/network-trial`)?.reason)).toContain('was killed');
  await admin.call('DELETE', path);
}, 90_000);

test('rejects an invalid config before changing anything', async () => {
  await setBridge({ cidr: '192.0.2.1/24', gateway: '192.0.2.1' });
  await expect(apply()).rejects.toThrow(/gateway 192\.0\.2\.1 is the address of the interface itself/);
  await admin.call('DELETE', path);
  await expect(apply()).rejects.toThrow('no pending network changes');
});

test('reports errors from a manual edit, applies nothing and stays reachable', async () => {
  const problemTexts = async () => (await change()).problems.map(({ text }) => text).join();
  // ifupdown2 accepts this typo as an option of the preceding stanza.
  await writeFile(machine.interfaces, `${original}ifcae eno2 inet manual\n`);
  expect(await problemTexts()).toMatch(/unknown option 'ifcae'. Did you mean 'iface'/);
  for (const [broken, expectedError] of [
    [
      `${original}\niface eno2 inet static\n\taddress\n`,
      /ifupdown2 does not accept .* invalid syntax 'address'/,
    ],
    [`ifcae eno2 inet manual\n${original}`, /Line 1 of .*interfaces.* cannot be parsed: 'ifcae/],
  ] as const) {
    await writeFile(machine.interfaces, broken);
    expect(await problemTexts()).toMatch(expectedError);
    await setBridge({ mtu: 1400 });
    await expect(apply()).rejects.toThrow(expectedError);
    expect(await machine.outside.pings(node)).toBe(true);
    await admin.call('DELETE', path);
  }
  await writeFile(machine.interfaces, original);
});

test('converts a file written for ifupdown, and restores the network from it on a revert', async () => {
  const written = `source-directory interfaces.d\n${original.replace('auto vmbr0', 'allow-hotplug vmbr0')}\niface eno1 inet6 auto\n`;
  await writeFile(machine.interfaces, written);
  try {
    expect((await change()).problems).toEqual([]);
    await setBridge({ mtu: 1400 });
    const { diff, problems } = await change();
    expect(problems).toEqual([]);
    expect(diff).toEqual(
      expect.arrayContaining([
        '+source /etc/network/interfaces.d/*',
        '+auto vmbr0',
        '-iface eno1 inet6 auto',
      ]),
    );
    expect((await admin.waitForTask(await apply())).exitstatus).toMatch(/reverted/);
    expect((await change()).trial?.phase).toBe('reverted');
    expect(await machine.inside.run('ip', 'route')).toContain('default via 198.51.100.1 ');
  } finally {
    await admin.call('DELETE', path);
    await writeFile(machine.interfaces, original);
  }
}, 60_000);

test('treats polling of the task status by a public API client as confirmation', async () => {
  await admin.call('POST', path, { iface: 'vmbr1', type: 'bridge', autostart: 1 });
  const end = await admin.run('PUT', path);
  expect(end.log).toContain('the new configuration is kept');
  expect(await machine.inside.run('ip', '-br', 'link')).toContain('vmbr1');
}, 60_000);

test('reloads the configuration if a public API client applies without pending changes', async () => {
  const before = await readFile(machine.interfaces, 'utf8');
  const end = await admin.run('PUT', path);
  expect(end.log).toContain('the new configuration is kept');
  expect(await readFile(machine.interfaces, 'utf8')).toBe(before);
}, 60_000);

test('reverts firewall rules set in a browser unless confirmed on a new connection, even with no daemon', async () => {
  await admin.call('PUT', '/cluster/firewall/options', { enable: 1 });
  const browser = new ApiSession(machine.url, { ...admin.headers, 'Ryokan-Confirms': '1' });
  const block = (dport: number, session = browser) =>
    session.call('POST', '/nodes/machine/firewall/rules', {
      type: 'in',
      action: 'DROP',
      proto: 'tcp',
      dport: String(dport),
      enable: 1,
    });
  const keep = () => browser.call('PUT', '/nodes/machine/firewall/pending-change');
  const rules = () => machine.inside.run('nft', 'list', 'ruleset');
  // This connection is opened before the change and first used after it.
  const early = connect(Number(new URL(machine.url).port), '127.0.0.1');
  await once(early, 'connect');
  await block(7001);
  await expect(keep()).rejects.toThrow(/older than the change/);
  await waitFor(async () => (await rules()).includes('dport 7001'), { timeout: 10, what: 'the new rule' });
  const secure = connectTls({ socket: early, rejectUnauthorized: false });
  const headers = Object.entries(browser.headers).map(([name, value]) => `${name}: ${value}\r\n`);
  secure.write(
    `PUT /api2/json/nodes/machine/firewall/pending-change HTTP/1.1\r\nHost: machine\r\nContent-Length: 0\r\n${headers.join('')}\r\n`,
  );
  expect(String((await once(secure, 'data'))[0])).toMatch(/^HTTP.* older than the change/);
  secure.destroy();
  // A change from another client has to wait, because reverting the trial would undo that change too.
  const other = block(7003, admin);
  expect(await Promise.race([other, sleep(500, 'it waits')])).toBe('it waits');
  // The rules are loaded shortly after the response, so retry. Each attempt uses a new connection.
  await waitFor(
    () =>
      keep().then(
        () => true,
        () => undefined,
      ),
    { timeout: 10, what: 'the rules to be kept' },
  );
  await other;
  const cidr = '203.0.113.0/24';
  const guestRules = '/nodes/machine/qemu/700/firewall/rules';
  await admin.run('POST', '/nodes/machine/qemu', { vmid: 700, memory: 32 });
  await admin.call('POST', '/cluster/firewall/aliases', { name: 'students', cidr });
  await admin.call('POST', guestRules, { type: 'in', action: 'DROP', source: 'students' });
  await browser.call('PUT', '/cluster/firewall/aliases/students', { rename: 'pupils', cidr });
  expect(await admin.get(guestRules)).toMatchObject([{ source: 'pupils' }]);
  await block(7002);
  await waitFor(async () => (await rules()).includes('dport 7002'), { timeout: 10, what: 'the new rule' });
  kill('run/daemon.pid');
  // Move the deadline into the past instead of waiting 30 seconds.
  const file = `${machine.dataDir}/firewall-trial/state.json`;
  const state = JSON.parse(await readFile(file, 'utf8')) as object;
  await writeFile(file, JSON.stringify({ ...state, deadline: uptime() - 4 }));
  await waitFor(async () => !(await rules()).includes('dport 7002'), { timeout: 15, what: 'the old rules' });
  expect(await rules()).toContain('dport 7001');
  browser.close();
  admin.close();
  admin = await machine.startNode();
  const remainingRules = await admin.get<{ dport: string }[]>('/nodes/machine/firewall/rules');
  expect(remainingRules.map(({ dport }) => dport)).toEqual(['7003', '7001']);
  expect(await admin.get(guestRules)).toMatchObject([{ source: 'students' }]);
  await admin.run('DELETE', '/nodes/machine/qemu/700');
  await admin.call('PUT', '/cluster/firewall/options', { enable: 0 });
}, 60_000);

test('releases a DHCP lease on revert, and keeps the lease if the change is confirmed at the new address', async () => {
  const leased = '198.51.100.60';
  const server = ['--conf-file', '--port=0', '--no-ping', '--leasefile-ro', '--user=root', '--pid-file'];
  const range = `--dhcp-range=${leased},${leased},1h`;
  await machine.outside.run('dnsmasq', ...server, '--interface=out0', '--bind-interfaces', range);
  await setBridge({ method: 'dhcp', delete: 'cidr6' });
  expect((await change()).diff).toContain('+iface vmbr0 inet dhcp');
  await apply({ 'revert-after': 45 });
  await waitForPhase('waiting');
  await waitForPing(leased);
  const relay = await openPortRelay(machine.outside, 8006, leased);
  const sessionAtNewAddress = (headers: ApiSession['headers']) =>
    new ApiSession(`https://127.0.0.1:${relay.port}`, headers);
  // The response may be lost when the address is removed.
  void sessionAtNewAddress(admin.headers)
    .call('DELETE', `${path}/pending-change`)
    .catch(() => {});
  await waitForPhase('reverted');
  await waitForPing(node);
  expect(await machine.inside.run('ip', 'address', 'show', 'vmbr0')).not.toContain(leased);

  await apply({ 'revert-after': 45 });
  await waitForPhase('waiting');
  const anonymous = sessionAtNewAddress({});
  await confirmNetworkChange(anonymous, code);
  anonymous.close();
  await relay.close();
  expect(await readFile(machine.interfaces, 'utf8')).toContain('iface vmbr0 inet dhcp');
  expect(await machine.inside.run('ip', 'route')).toContain('default via 198.51.100.1 ');
}, 90_000);
