/** @module-tag safety */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { membersPath } from '../cluster/members-document.ts';
import { detachRestored } from '../cluster/restored-cluster.ts';
import { clusterFiles, dataPaths } from '../host/paths.ts';
import { isRestoredOnMember, markForCluster, restoreConfig } from './backup-files.ts';
import { openSqliteStore } from './sqlite/store.ts';

it('starts a cluster member only from a backup that has a cluster', async () => {
  const paths = dataPaths(await mkdtemp(join(tmpdir(), 'ryokan-restored-')));
  onTestFinished(() => rm(paths.root, { recursive: true }));
  await markForCluster(paths);
  await detachRestored(paths);

  const { cert } = clusterFiles(paths);
  await mkdir(dirname(cert), { recursive: true });
  await writeFile(cert, '');
  await expect(detachRestored(paths)).rejects.toThrow('while this node was not in a cluster');

  const store = openSqliteStore(paths.configDb);
  await store.commit([], [{ path: membersPath, text: '{"name":"lab","version":1,"nodes":{}}\n' }]);
  await store.close();
  await detachRestored(paths);
});

it('does not start a member from a backup without a cluster that was restored for this node only', async () => {
  const paths = dataPaths(await mkdtemp(join(tmpdir(), 'ryokan-restored-')));
  onTestFinished(() => rm(paths.root, { recursive: true }));
  const { cert } = clusterFiles(paths);
  await mkdir(dirname(cert), { recursive: true });
  await writeFile(cert, '');
  // An interrupted join leaves a certificate too, and must not prevent the start.
  await detachRestored(paths);

  const backup = join(paths.root, 'backup.db');
  const store = openSqliteStore(backup);
  onTestFinished(() => store.close());
  await store.commit([], [{ path: 'storage.cfg', text: '' }]);
  await restoreConfig(paths, backup);
  await expect(detachRestored(paths)).rejects.toThrow('while this node was not in a cluster');
  await expect(detachRestored(paths)).rejects.toThrow('while this node was not in a cluster');

  await store.commit([], [{ path: membersPath, text: '{"name":"lab","version":1,"nodes":{}}\n' }]);
  await restoreConfig(paths, backup);
  await detachRestored(paths);
  expect(isRestoredOnMember(paths)).toBe(false);
});
