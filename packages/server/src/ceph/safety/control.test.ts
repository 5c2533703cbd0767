import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { update } from '../../config-store/store.ts';
import * as tools from '../../host/process/tools.ts';
import { testServices } from '../../node/testing/services.ts';
import { withCurrentTask } from '../../tasks/current-task.ts';
import * as units from '../daemons/units.ts';
import * as backends from '../osd/backends.ts';
import { labBackend } from '../osd/lab-backend.ts';
import * as osdMap from '../osd/osd-map.ts';
import { managedNode } from '../testing/ceph-testbed.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { startServices, warnOfMissingDaemons } from './control.ts';
import * as localState from './local-state.ts';

afterEach(() => vi.restoreAllMocks());

const nodeServices = async () => testServices(await managedNode());
const quietTask = { user: 'root@pam', signal: new AbortController().signal, log: () => {}, warn: () => {} };

/** Starts a monitor that is then in the given state, and returns the warnings. */
async function startMonitor(state: string): Promise<string[]> {
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 3_600_000));
  vi.spyOn(units, 'startDaemon').mockResolvedValue();
  vi.spyOn(units, 'daemonState').mockResolvedValue({ running: state !== 'exited', enabled: true });
  fakePrograms({ ceph: { mon_status: { state } } });
  const warnings: string[] = [];
  await startServices(await nodeServices(), [{ type: 'mon', id: 'a' }], {
    ...quietTask,
    warn: (text) => void warnings.push(String(text)),
  });
  return warnings;
}

it('fails the start of a daemon that exits', async () => {
  await expect(startMonitor('exited')).rejects.toThrow('mon.a exited after its start');
});

it('warns about a started daemon only if it does not join', async () => {
  expect(await startMonitor('probing')).toEqual([expect.stringContaining('has not rejoined')]);
  expect(await startMonitor('peon')).toEqual([]);
});

it.each([
  ['does not mistake the entry of a stopped manager for its new process', false, 1],
  ['accepts the entry of a manager that was already running', true, 0],
])('%s', async (_title, wasRunning, warningCount) => {
  let nowMs = 0;
  let running = wasRunning;
  vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 3_600_000));
  vi.spyOn(units, 'startDaemon').mockImplementation(async () => {
    running = true;
  });
  vi.spyOn(units, 'daemonState').mockImplementation(async () => ({ running, enabled: true }));
  fakePrograms({ ceph: { 'mgr dump': { available: true, active_name: 'a', active_gid: 7, standbys: [] } } });
  const warn = vi.fn();
  await startServices(await nodeServices(), [{ type: 'mgr', id: 'a' }], { ...quietTask, warn });
  expect(warn).toHaveBeenCalledTimes(warningCount);
});

it('waits only briefly for the monitors before it starts a manager', async () => {
  vi.spyOn(units, 'startDaemon').mockResolvedValue();
  vi.spyOn(units, 'daemonState').mockResolvedValue({ running: false, enabled: true });
  vi.spyOn(localState, 'returnObstacle').mockResolvedValue(undefined);
  const services = await nodeServices();
  const runTool = vi.spyOn(tools, 'runTool').mockRejectedValue(new Error('no quorum'));
  await withCurrentTask(quietTask, () => startServices(services, [{ type: 'mgr', id: 'a' }], quietTask));
  expect(runTool.mock.calls[0]?.[2]).toMatchObject({ timeout: 4000 });
});

it.each([
  ['activates an OSD that the boot has left inactive before it starts it', false, ['activate own', 'start']],
  ['starts an active OSD without activating it again', true, ['start']],
])('%s', async (_title, isActive, expected) => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-osd-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  if (isActive) writeFileSync(join(folder, 'fsid'), 'own\n');
  const calls: string[] = [];
  vi.spyOn(osdMap, 'osdFolder').mockReturnValue(folder);
  vi.spyOn(backends, 'withDiskLock').mockImplementation((_services, _signal, work) => work());
  vi.spyOn(backends, 'backendOf').mockReturnValue({
    ...labBackend,
    list: async () => [
      { id: 3, uuid: 'foreign', clusterFsid: 'other', devices: {} },
      { id: 3, uuid: 'own', clusterFsid: 'one', devices: {} },
    ],
    activate: async (_id, uuid) => void calls.push(`activate ${uuid}`),
  });
  vi.spyOn(units, 'startDaemon').mockImplementation(async () => void calls.push('start'));
  vi.spyOn(localState, 'returnObstacle').mockResolvedValue(undefined);
  await startServices(await nodeServices(), [{ type: 'osd', id: '3' }], quietTask);
  expect(calls).toEqual(expected);
});

it('warns about the daemons that a reinstalled node cannot start', async () => {
  const services = await nodeServices();
  await update(
    services.store,
    'ceph.conf',
    () => '[global]\nfsid = one\n[mon.a]\nhost = a\n[mon.b]\nhost = b\n',
  );
  vi.spyOn(units, 'localDaemons').mockReturnValue([{ type: 'osd', id: '1' }]);
  vi.spyOn(backends, 'backendOf').mockReturnValue({
    ...labBackend,
    list: async () =>
      ['other', 'one', 'one'].map((clusterFsid, id) => ({ id, uuid: '', clusterFsid, devices: {} })),
  });
  const warnings: string[] = [];
  for (const service of [undefined, 'mon', 'osd.1', 'mds.target'])
    await warnOfMissingDaemons(services, service, { warn: (text) => void warnings.push(String(text)) });
  expect(warnings).toEqual([expect.stringContaining(': mon.a, osd.2.'), expect.stringContaining(': mon.a.')]);
});
