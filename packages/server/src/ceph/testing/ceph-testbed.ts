/** Stands in for the `ceph` program and for a cluster of two nodes in unit tests. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { onTestFinished, vi } from 'vitest';
import { membersPath } from '../../cluster/members-document.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { update } from '../../config-store/store.ts';
import { dataPaths } from '../../host/paths.ts';
import { cephDocuments } from '../config/documents.ts';

/** Replaces `ceph` with a shell script until the test ends. Returns a function that lists the calls so far. */
export function fakeCeph(script: string): () => string[] {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-ceph-'));
  const log = join(folder, 'calls');
  writeFileSync(log, '');
  writeFileSync(join(folder, 'ceph'), `#!/bin/sh\necho "$*" >> '${log}'\n${script}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  return () => readFileSync(log, 'utf8').split('\n').filter(Boolean);
}

/** Returns the services of node `a`, which counts as the owner of Ceph's folders. */
export async function managedNode() {
  const store = new MemoryStore();
  await update(store, cephDocuments.conf, () => '[global]\nfsid = one\n');
  await update(store, cephDocuments.adminKeyring, () => 'key');
  await update(store, membersPath, () =>
    JSON.stringify({ name: 'lab', nodes: { a: { id: 1 }, b: { id: 2 } } }),
  );
  const paths = { ...dataPaths('/nonexistent'), root: '/var/lib/ryokan' };
  return { store, paths, settings: { node: 'a' }, log: pino({ enabled: false }) };
}

/** A script for a Ceph that has a pool and cannot spare any daemon. */
export const refusingCeph = `case "$*" in *'osd dump') echo '{"osds":[],"pools":[{"pool_name":"vms"}]}'; exit; esac
echo 'Error EBUSY: unsafe to stop' >&2; exit 16`;
