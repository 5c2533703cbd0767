import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeLeaveHa, nodeTestWatchdog } from '@ryokan/api/methods/node/node-power.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test } from 'vitest';
import { fakeCeph, managedNode, refusingCeph } from '../../../ceph/testing/ceph-testbed.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { update } from '../../../config-store/store.ts';
import { haPaths } from '../../../ha/configuration.ts';
import { dataPaths } from '../../../host/paths.ts';
import { claimPidFile } from '../../../host/process/pidfile.ts';
import { testServices } from '../../../node/testing/services.ts';
import { HandlerTable } from '../../handler-table.ts';
import { powerHandlers } from './node-power.ts';

// Only the dry run is called, because the handler would reset the machine.
async function setUp(rows: { type: string; id: string }[], more: object = {}) {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-power-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const paths = { ...dataPaths(folder), root: '/var/lib/ryokan', run: folder };
  const table = new HandlerTable();
  powerHandlers(
    table,
    testServices({
      store: new MemoryStore(),
      membership: { votes: { announceShutdown: async () => true } },
      ...more,
      paths,
      settings: { node: 'pve1' },
      tasks: { list: () => ({ rows }) },
    }),
  );
  const entry = table.get(nodeTestWatchdog.id);
  if (entry?.kind !== 'call') throw new Error('no handler');
  return { folder, table, dryRun: async () => entry.plan?.({ node: 'pve1' }, partial({})) };
}

test('refuses the watchdog test while a task runs, but not for an open shell', async () => {
  const tasks = [{ type: 'vncshell', id: '' }];
  const { dryRun } = await setUp(tasks);
  await dryRun();

  tasks.push({ type: 'qmrestore', id: '100' });
  await expect(dryRun()).rejects.toThrow('Wait until its tasks have ended: qmrestore 100');
});

test('refuses the watchdog test while the node installs updates', async () => {
  const { folder, dryRun } = await setUp([]);
  await dryRun();

  claimPidFile(join(folder, 'apt.pid'));
  await expect(dryRun()).rejects.toThrow('is already installing updates');
});

test('refuses the watchdog test if Ceph cannot spare the node', async () => {
  fakeCeph(refusingCeph);
  const runningCephDaemons = async () => [{ type: 'osd', id: '7' }];
  const { dryRun } = await setUp([], { ...(await managedNode()), runningCephDaemons });
  await expect(dryRun()).rejects.toThrow('not safe to stop osd.7');
});

test.each([
  ['sets noout if the node powers off right after it has entered maintenance mode', 'enable', true],
  ['sets no noout if the node powers off outside maintenance mode', 'disable', false],
])('%s', async (_title, mode, isSet) => {
  const calls = fakeCeph(`echo '{"osds":[{"osd":7,"state":[]}]}'`);
  const node = await managedNode();
  await update(node.store, haPaths.commands, () => `${mode}-node-maintenance pve1\n`);
  const runningCephDaemons = async () => [{ type: 'osd', id: '7' }];
  const { table } = await setUp([], { ...node, runningCephDaemons, ha: { leave: async () => false } });
  const entry = table.get(nodeLeaveHa.id);
  if (entry?.kind !== 'call') throw new Error('no handler');
  await entry.handle({ node: 'pve1', ending: 'poweroff' }, partial({}));
  expect(calls().includes('osd set-group noout osd.7')).toBe(isSet);
});
