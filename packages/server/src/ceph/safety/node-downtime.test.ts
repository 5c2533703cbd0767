/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it, onTestFinished, vi } from 'vitest';
import { fakeCeph, managedNode, refusingCeph } from '../testing/ceph-testbed.ts';
import { heldDaemons, readHolds } from './holds.ts';
import { announceShutdown, rebootIfSpare, updateIfSpare } from './node-downtime.ts';
import * as noout from './noout.ts';

type Services = Parameters<typeof rebootIfSpare>[0];

const osd = { type: 'osd', id: '7' } as const;
const silent = 'exec sleep 600';
const agreeing = `echo '{"osds":[{"osd":7,"state":[]}],"pools":[]}'`;
/** Queries of tasks wait 20 s, so a request that waits like a task exceeds this. */
const requestLimit = { timeout: 15_000 };

async function setUp(script: string) {
  const calls = fakeCeph(script);
  const services = partial<Services>({ ...(await managedNode()), runningCephDaemons: async () => [osd] });
  const events: string[] = [];
  const warn = (text: unknown) => void events.push(String(text));
  const task = { user: 'root@pam', signal: new AbortController().signal, warn, log: () => {} };
  return {
    services,
    calls,
    events,
    reboot: (override = false) => rebootIfSpare(services, { ...task, override }, async () => warn('reboot')),
    install: (name: string, override = false) =>
      updateIfSpare(services, { override, packages: async () => [name] }, task, async () => warn('install')),
  };
}

it.each([
  ['cannot spare the node', refusingCeph, 'data could become unavailable'],
  ['is unreachable', 'echo "error connecting to the cluster" >&2; exit 1', 'state of Ceph is unknown'],
])("refuses a reboot and an update of Ceph's packages if Ceph %s", async (_title, script, reason) => {
  const { services, events, reboot, install } = await setUp(script);
  await expect(reboot()).rejects.toThrow(reason);
  await expect(install('ceph-osd')).rejects.toThrow(reason);
  expect([events, readHolds(services.store).holds]).toEqual([[], []]);
});

it("installs other packages without asking Ceph, and Ceph's packages with an override", async () => {
  const { calls, events, install } = await setUp(refusingCeph);
  await install('openssl');
  expect(calls()).toEqual([]);
  await install('ceph-osd', true);
  expect(events).toEqual(['install', expect.stringContaining('overridden'), 'install']);
});

it('sets noout and holds the daemons before a reboot', async () => {
  const { services, calls, events, reboot } = await setUp(agreeing);
  await reboot();
  expect(calls()).toContain('osd set-group noout osd.7');
  expect([events, heldDaemons(readHolds(services.store))]).toEqual([['reboot'], [osd]]);
});

it('refuses a reboot within the time of a request if Ceph does not respond', requestLimit, async () => {
  await expect((await setUp(silent)).reboot()).rejects.toThrow('within 4 seconds');
});

it(
  'reboots with an override within the time of a request if Ceph does not respond',
  requestLimit,
  async () => {
    const { services, events, reboot } = await setUp(silent);
    await reboot(true);
    expect([events, heldDaemons(readHolds(services.store))]).toEqual([['reboot'], [osd]]);
  },
);

it.each(['poweroff', 'cluster'] as const)('records a %s shutdown although Ceph refuses', async (ending) => {
  const { services } = await setUp(refusingCeph);
  await announceShutdown(services, ending);
  expect(readHolds(services.store).holds).toMatchObject([{ daemons: [osd], noout: ending === 'cluster' }]);
});

it('sets noout although a node has died while it changed the flags', async () => {
  const { services, calls, reboot } = await setUp(agreeing);
  await services.store.commit([], [{ path: 'priv/lock/ceph-noout', text: '{"node":"b"}' }]);
  let nowMs = Date.now();
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => (nowMs += 500));
  onTestFinished(() => clock.mockRestore());
  await reboot();
  expect(calls()).toContain('osd set-group noout osd.7');
}, 30_000);

it('keeps the hold of a reboot if a second request fails to set noout', async () => {
  const { services, reboot } = await setUp(agreeing);
  await reboot();
  const sync = vi.spyOn(noout, 'syncNoout').mockRejectedValue(new Error('no response'));
  onTestFinished(() => sync.mockRestore());
  await expect(reboot()).rejects.toThrow('no response');
  expect(heldDaemons(readHolds(services.store))).toEqual([osd]);
});
