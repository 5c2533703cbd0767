/** @module-tag safety */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { forgetMembers } from '../../cluster/member-changes.ts';
import { confirmNodes, recordUnconfirmedNodes } from '../../cluster/unconfirmed-nodes.ts';
import { markForCluster } from '../../config-store/backup-files.ts';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import { assertNotRunningElsewhere } from '../../guests/core/start-without-quorum.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { preflight, startObstacle } from '../../ha/preflight.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import { correctRestoredOwners } from './owners.ts';

/** Restores on pve1. It has no cluster key, so its requests to the other nodes fail before they are sent. */
async function restoreAlone() {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-restore-')));
  const store = openSqliteStore(paths.configDb);
  onTestFinished(async () => {
    await store.close();
    rmSync(paths.root, { recursive: true });
  });
  const documents = {
    'cluster.json': JSON.stringify({
      version: 1,
      nodes: { pve1: { id: 1 }, pve2: { id: 2 }, pve3: { id: 3 } },
    }),
    'ha/resources.cfg': 'vm: 100\n',
    'vmlist/100': 'qemu pve1\n',
    'vmlist/101': 'qemu pve1\n',
    'nodes/pve1/qemu-server/100.conf': 'memory: 32\n',
    'nodes/pve1/qemu-server/101.conf': 'memory: 32\n',
  };
  await store.commit(
    [],
    Object.entries(documents).map(([path, text]) => ({ path, text })),
  );
  await markForCluster(paths);
  await correctRestoredOwners(paths, 'pve1', createLogger('test', 'silent'));
  const services = testServices({ store, paths });
  const start = (vmid: number, confirmed = false) =>
    assertNotRunningElsewhere(services, guestDrivers.qemu.config, vmid, confirmed);
  return { store, services, start };
}

const target = (node: string) => ({ node, isAgentDown: false, readiness: undefined });

test('does not start a guest that the unreachable majority may have taken over', async () => {
  const { services, start } = await restoreAlone();
  await expect(start(100)).rejects.toThrow('pve2, pve3');
  expect(String(startObstacle(services, 100, target('pve1')))).toContain('pve2, pve3');
  expect(String(preflight(services, 100, target('pve2'), 'recovery'))).toContain('pve2, pve3');
  await start(100, true);
  await start(101);
});

test('starts the guest once each node has switched to the restored config or was removed', async () => {
  const { store, start } = await restoreAlone();
  await confirmNodes(store, ['pve2']);
  await expect(start(100)).rejects.toThrow('it: pve3.');
  await forgetMembers(store, ['pve3']);
  await start(100);
});

test('does not wait for an unreachable minority', async () => {
  const { store, start } = await restoreAlone();
  await recordUnconfirmedNodes(store, ['pve1', 'pve2']);
  await start(100);
});

test('waits for the second of two nodes, which may have received the vote since the backup', async () => {
  const { store, start } = await restoreAlone();
  const text = JSON.stringify({
    version: 1,
    nodes: { pve1: { id: 1 }, pve2: { id: 2 } },
  });
  await store.commit([], [{ path: 'cluster.json', text }]);
  await recordUnconfirmedNodes(store, ['pve1']);
  await expect(start(100)).rejects.toThrow('it: pve2.');
});
