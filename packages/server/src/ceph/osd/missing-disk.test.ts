/** Covers a disk that is missing when its OSD is destroyed, and that may return later. */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, it, vi } from 'vitest';
import { testServices } from '../../node/testing/services.ts';
import * as localFiles from '../config/local-files.ts';
import * as lock from '../lock.ts';
import { heldDaemons, placeHold, readHolds } from '../safety/holds.ts';
import { flagChanges } from '../safety/noout.ts';
import { managedNode } from '../testing/ceph-testbed.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { activateIfInactive } from './activate.ts';
import type { LocalOsd } from './backend.ts';
import * as backends from './backends.ts';
import { destroyOsd } from './destroy.ts';
import { labBackend } from './lab-backend.ts';
import * as osdMap from './osd-map.ts';
import * as remove from './remove.ts';

afterEach(() => vi.restoreAllMocks());

async function nodeWith(uuids: readonly string[], devices: LocalOsd['devices']) {
  const osds = ['current', 'other'].map((uuid, osd) => ({ osd, uuid, up: 0, in: 0 }));
  const nodes = [{ type: 'host', name: 'a', children: [0] }];
  fakePrograms({ ceph: { 'osd dump': { fsid: 'one', osds }, 'osd tree': { nodes }, '': [] } });
  const activate = vi.fn();
  const list = async () => uuids.map((uuid) => ({ id: 0, uuid, clusterFsid: 'one', devices }));
  vi.spyOn(backends, 'backendOf').mockReturnValue({ ...labBackend, list, activate, erase: async () => {} });
  vi.spyOn(backends, 'withDiskLock').mockImplementation((_services, _signal, work) => work());
  vi.spyOn(localFiles, 'requireCeph').mockReturnValue(partial({}));
  vi.spyOn(lock, 'withCephLock').mockImplementation((_services, _signal, work) => work(() => {}));
  vi.spyOn(remove, 'stopOsdForGood').mockResolvedValue();
  const task = { user: 'root@pam', signal: new AbortController().signal, log() {}, warn: vi.fn() };
  return { services: testServices(await managedNode()), task, activate };
}

it.each([
  [{ block: '/dev/sdtest' }, []],
  [{ db: '/dev/sdtest' }, [expect.stringContaining('was not erased')]],
])('warns only if the data disk of a destroyed OSD is missing: %j', async (devices, warnings) => {
  const { services, task } = await nodeWith(['current'], devices);
  await destroyOsd(services, { osdid: 0 }, task);
  expect(task.warn.mock.calls.map(String)).toEqual(warnings);
});

it('does not apply the holds of a dead node to a new OSD with the ID of a destroyed one', async () => {
  const { services, task } = await nodeWith([], {});
  const daemons = [1, 2].map(osdMap.osdDaemon);
  for (const reason of ['maintenance', 'power'] as const)
    await placeHold(services.store, { id: `b/${reason}`, node: 'b', reason, daemons, noout: true });
  await destroyOsd(services, { osdid: 1 }, task);
  const record = readHolds(services.store);
  expect(flagChanges(record, { osds: [{ osd: 1, up: 1, up_from: 9, state: [] }] }).toSet).toEqual([]);
  expect(heldDaemons(record)).toEqual([osdMap.osdDaemon(2)]);
});

it('releases the holds of an OSD in the step that a replacement shares with a destruction', async () => {
  const { services, task } = await nodeWith([], {});
  const daemons = [osdMap.osdDaemon(0)];
  await placeHold(services.store, { id: 'a/stop', node: 'a', reason: 'stop', daemons, noout: true });
  await remove.purgeOsd(services, 0, task);
  expect(heldDaemons(readHolds(services.store))).toEqual([]);
});

it('activates the current OSD if the disk of a former one with the same ID has returned', async () => {
  const { services, task, activate } = await nodeWith(['former', 'current'], {});
  vi.spyOn(osdMap, 'osdFolder').mockReturnValue('/nonexistent');
  await activateIfInactive(services, osdMap.osdDaemon(0), task);
  expect(activate.mock.calls).toEqual([[0, 'current', task]]);
});
