import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { recordDiscardedGuests } from '../../cluster/fencing/guard.ts';
import { claimKey, configKey } from '../../cluster/fencing/ownership-proof.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { prefix } from '../../config-store/etcd-connection.ts';
import * as guestLocks from '../../guests/core/guest-lock.ts';
import { claimPath, guestPath, registerGuest } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import * as outbox from '../../notifications/outbox.ts';
import type { HaRuntimeServices } from './services.ts';
import { stopStrayGuests } from './stray-guests.ts';

afterEach(() => void vi.restoreAllMocks());

const stray = { owner: 'b', confirmed: 'b', config: '', hasTask: false, isRestored: false, mayStop: true };

/** Node `a` runs VM 100. */
async function node(changes: Partial<typeof stray>) {
  const { owner, confirmed, config, hasTask, isRestored, mayStop } = { ...stray, ...changes };
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, paths } = bed.services;
  if (owner) await registerGuest(store, 'qemu', owner, 100, config, 'test');
  if (isRestored) await store.commit([], [{ path: catalog.unclaimedNode.path('a'), text: '1\n' }]);
  const { lifecycle } = guestDrivers.qemu;
  vi.spyOn(lifecycle, 'runningVmids').mockReturnValue([100]);
  vi.spyOn(lifecycle, 'isRunning').mockReturnValue(true);
  vi.spyOn(guestLocks, 'hasUnfinishedTask').mockReturnValue(hasTask);
  vi.spyOn(guestLocks, 'hasOpenUndo').mockReturnValue(false);
  const kill = vi.spyOn(lifecycle, 'kill').mockResolvedValue();
  const notify = vi.spyOn(outbox, 'notify').mockResolvedValue(undefined);
  const services = partial<HaRuntimeServices>({
    store,
    paths,
    settings: partial({ node: 'a' }),
    log: partial({ error() {} }),
    membership: partial({
      members: partial({ nodes: { a: partial({}), b: partial({}) } }),
      removed: undefined,
    }),
  });
  const check = () =>
    stopStrayGuests({ services, mayStop: () => mayStop, confirmedOwner: async () => confirmed });
  return { store, paths, check, kill, notify };
}

test.each([
  ['stops a guest that another node owns', {}, 1],
  ['stops it during a backup', { hasTask: true, config: 'lock: backup\n' }, 1],
  ['spares a guest of this node', { owner: 'a', confirmed: 'a' }, 0],
  ['spares a guest whose config an editor has renamed', { owner: '' }, 0],
  ['spares a guest that was moved to the folder of no member', { owner: 'c', confirmed: 'c' }, 0],
  ['spares a guest if only an outdated copy of the config names another owner', { confirmed: 'a' }, 0],
  ['spares the target of a migration', { config: 'lock: migrate\n' }, 0],
  ['spares the source of a migration after the handover', { hasTask: true }, 0],
  ['spares a guest that the node has yet to claim after a restore', { isRestored: true }, 0],
  ['leaves frozen guests to the guard', { mayStop: false }, 0],
])('%s', async (_title, changes, count) => {
  const { check, kill, notify } = await node(changes);
  await check();
  expect([kill.mock.calls.length, notify.mock.calls.length]).toEqual([count, count]);
});

test('stops the other guests if one cannot be killed', async () => {
  const { store, check, kill } = await node({});
  await registerGuest(store, 'qemu', 'b', 101, '', 'test');
  vi.spyOn(guestDrivers.qemu.lifecycle, 'runningVmids').mockReturnValue([100, 101]);
  kill.mockRejectedValueOnce(new Error('the storage hangs'));
  await check();
  expect(kill.mock.calls.map(([, vmid]) => vmid)).toEqual([100, 101]);
});

test('reports a guest that the guard has killed, once', async () => {
  const { paths, check, notify } = await node({ owner: 'a' });
  await recordDiscardedGuests(paths, [101]);
  await check();
  await check();
  expect(notify.mock.calls.map(([, { subject }]) => subject)).toEqual(["Guest 101 was stopped on node 'a'"]);
});

test('the heartbeat process reads the keys that the config store writes', () => {
  expect(claimKey(100)).toBe(`${prefix}/doc/${claimPath(100)}`);
  for (const type of ['qemu', 'lxc'] as const)
    expect(configKey(type, 'a', 100)).toBe(`${prefix}/doc/${guestPath(type, 'a', 100)}`);
});
