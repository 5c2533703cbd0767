/** A node whose date the test sets, with a VM, a container, and daily backup and snapshot jobs. */
import { chmodSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { busyboxTemplate } from '../../../support/containers/containers.ts';
import { writeBusyboxTemplate } from '../../../support/images/busybox-template.ts';
import { startNode } from '../../../support/node/node.ts';
import { waitFor } from '../../../support/node/wait.ts';
import { SmallFileSystem } from '../../../support/storage/small-file-system.ts';
import { NodeClient } from '../node-client.ts';
import { dayMs, retentionOption } from './retention.ts';

export const backupRetention = { last: 3, weekly: 2, monthly: 6, yearly: 2 };
export const snapshotRetention = { last: 2, weekly: 1, monthly: 1 };

export type SimulatedNode = Awaited<ReturnType<typeof startSimulatedNode>>;

/** Adds the steps that release everything to `cleanups`. The caller runs them in reverse order. */
export async function startSimulatedNode(firstDay: number, cleanups: (() => unknown)[]) {
  const folder = mkdtempSync('/tmp/ryokan-calendar-');
  cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
  chmodSync(folder, 0o755);
  const paths = {
    files: join(folder, 'files'),
    pool: join(folder, 'pool'),
    store: join(folder, 'store'),
    scratch: folder,
  };
  // Without pruning, the backups would fill their file system within half a year.
  for (const [path, sizeMib, type] of [
    [paths.files, 128, 'ext4'],
    [paths.pool, 512, 'btrfs'],
    [paths.store, 128, 'ext4'],
  ] as const) {
    const disk = new SmallFileSystem(path, sizeMib, type);
    cleanups.push(() => disk.remove());
  }
  const clock = join(folder, 'clock');
  const setNoon = (day: number) => {
    writeFileSync(`${clock}.new`, `+${Math.round(((day + 0.5) * dayMs - Date.now()) / 1000)}`);
    renameSync(`${clock}.new`, clock);
  };
  setNoon(firstDay);
  const node = await startNode({
    withoutTrash: true,
    env: {
      TZ: 'UTC',
      LD_PRELOAD: '/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1',
      FAKETIME_TIMESTAMP_FILE: clock,
      FAKETIME_NO_CACHE: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      FAKETIME_FORCE_MONOTONIC_FIX: '0',
      NO_FAKE_STAT: '1',
    },
  });
  cleanups.push(() => node.stop());
  const client = new NodeClient(node);
  const run = async (...call: Parameters<NodeClient['run']>) => {
    const { status, upid } = await client.run(...call);
    if (status !== 'OK')
      throw new Error([call[1], status, ...(upid ? await client.taskLog(upid) : [])].join('\n'));
  };
  // The clock passes a night at each step, and the model accounts only for its own jobs.
  await run('DELETE', '/cluster/backup/default-backup');
  const templates = join(node.dataDir, 'storage/template/cache');
  mkdirSync(templates, { recursive: true });
  await writeBusyboxTemplate(join(templates, 'busybox.tar.gz'));
  await run('POST', '/storage', { storage: 'files', type: 'dir', path: paths.files, content: 'images' });
  await run('POST', '/storage', { storage: 'pool', type: 'btrfs', path: paths.pool, content: 'rootdir' });
  await run('POST', '/storage', {
    storage: 'store',
    type: 'dir',
    path: paths.store,
    content: 'backup',
    deduplicate: 1,
  });
  await run('POST', 'qemu', { vmid: 200, memory: 32, vga: 'none', scsi0: `files:${8 / 1024},format=qcow2` });
  await run('POST', 'lxc', { vmid: 300, ostemplate: busyboxTemplate, unprivileged: 1, rootfs: 'pool:0' });
  // Both jobs are due at the same time, so each has to wait for the other.
  const job = { all: 1, schedule: '11:00' };
  await run('POST', '/cluster/backup', {
    ...job,
    id: 'backups',
    storage: 'store',
    'prune-backups': retentionOption(backupRetention),
  });
  await run('POST', '/cluster/jobs/snapshot', {
    ...job,
    id: 'snapshots',
    retention: retentionOption(snapshotRetention),
  });
  const runDay = (day: number) => {
    setNoon(day);
    return waitForJobs(client, day);
  };
  return { node, client, paths, run, runDay };
}

interface Run {
  readonly time: number;
  readonly status: string;
  readonly nodes: readonly { readonly upid?: string }[];
}

async function waitForJobs(client: NodeClient, day: number): Promise<void> {
  // The scheduler reads the clock whenever a job changes, and otherwise only once an hour.
  await client.call('PUT', '/cluster/backup/backups', { comment: `day ${day}` });
  const readers = [
    () => client.get<Run[]>('/cluster/backup-info/runs'),
    async () => (await client.get<{ runs: Run[] }>('/cluster/jobs/snapshot/snapshots')).runs,
  ];
  for (const read of readers) {
    const ended = async () =>
      (await read()).find(({ time, status }) => time * 1000 > day * dayMs && status !== 'running');
    const run = await waitFor(ended, { timeout: 120, every: 40, what: 'the end of the daily job' });
    if (run.status === 'ok') continue;
    const upid = run.nodes[0]?.upid;
    throw new Error([JSON.stringify(run), ...(upid ? await client.taskLog(upid) : [])].join('\n'));
  }
}
