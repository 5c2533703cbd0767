/** Tests what monitoring tools read outside the schema of Proxmox VE: the backup log, and undeclared result fields. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;
let folder: string;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  folder = await mkdtemp(join(tmpdir(), 'ryokan-monitoring-'));
  const path = join(folder, 'store');
  await node.addStorage({ storage: 'store', type: 'dir', path, content: 'backup', deduplicate: 1 });
  await writeBusyboxTemplate(join(folder, 'busybox.tar.gz'));
  await node.cli('pvesm', 'upload', 'local', join(folder, 'busybox.tar.gz'));
  await admin.call('POST', '/pools', { poolid: 'web' });
  const container = { ostemplate: 'local:vztmpl/busybox.tar.gz', rootfs: 'local:0.05', ostype: 'unmanaged' };
  await admin.run('POST', `${node.path}/lxc`, { vmid: 100, pool: 'web', ...container });
  await admin.run('POST', `${node.path}/qemu`, { vmid: 101, pool: 'web', memory: 64, scsi0: 'local:0.01' });
  await admin.run('POST', `${node.path}/qemu/101/status/start`);
});
afterAll(async () => {
  await node?.stop();
  if (folder) await rm(folder, { recursive: true });
});

describe('backup log', () => {
  const time = String.raw`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`;
  const size = String.raw`[\d.]+ (?:[KMGT]i)?B`;
  const line = (pattern: string) => expect.stringMatching(new RegExp(`^${pattern}$`));
  const transferred = line(String.raw`INFO: transferred ${size} in \d+ seconds \(${size}/s\)`);
  const archive = (...lines: unknown[]) => [
    line("INFO: creating vzdump archive '/.*'"),
    ...lines,
    line(`INFO: archive file size: ${size}`),
  ];
  const started = (vmid: number, type: string) => [
    `INFO: Starting Backup of VM ${vmid} (${type})`,
    line(`INFO: Backup started at ${time}`),
  ];
  const finished = (vmid: number) => [
    line(String.raw`INFO: Finished Backup of VM ${vmid} \(\d\d:\d\d:\d\d\)`),
    line(`INFO: Backup finished at ${time}`),
  ];
  const failed = (vmid: number) => [
    line(`ERROR: Backup of VM ${vmid} failed - .+`),
    line(`INFO: Failed at ${time}`),
  ];

  /** Returns the lines of a run that monitoring tools look for. */
  async function monitoredLines(options: Record<string, string>): Promise<string[]> {
    const upid = await admin.call<string>('POST', `${node.path}/vzdump`, options);
    await admin.waitForTask(upid, 180);
    const log = await admin.get<{ t: string }[]>(`${node.path}/tasks/${upid}/log`, { limit: 5000 });
    const monitored =
      /^(?:INFO|ERROR): .*?(?:Backup of|(?:started|finished|Failed) at|archive |bytes written|transferred|had to)/;
    return log.map(({ t }) => t).filter((text) => monitored.test(text));
  }

  test('reports archives', async () => {
    expect(await monitoredLines({ vmid: '100,101', storage: 'local', compress: 'zstd' })).toEqual([
      ...started(100, 'lxc'),
      ...archive(line(String.raw`INFO: Total bytes written: [1-9]\d+ \(${size}, ${size}/s\)`)),
      ...finished(100),
      ...started(101, 'qemu'),
      ...archive(transferred),
      ...finished(101),
    ]);
  });

  test('reports deduplicated backups', async () => {
    expect(await monitoredLines({ vmid: '100,101', storage: 'store' })).toEqual([
      ...started(100, 'lxc'),
      line(String.raw`INFO: root.pxar: had to backup ${size} of ${size} \(compressed ${size}\) in [\d.]+s`),
      ...finished(100),
      ...started(101, 'qemu'),
      transferred,
      ...finished(101),
    ]);
  });

  test('ends each failed guest with an error and a time, before the next one starts', async () => {
    await node.cli('pct', 'set', '100', '--lock', 'migrate');
    const lines = await monitoredLines({ vmid: '100,101,999', storage: 'store', lockwait: '0' });
    await node.cli('pct', 'unlock', '100');
    expect(lines).toEqual([
      ...failed(999),
      ...started(101, 'qemu'),
      transferred,
      ...finished(101),
      // A guest that is being migrated comes last, and gets a second attempt.
      ...started(100, 'lxc'),
      ...failed(100),
      ...started(100, 'lxc'),
      ...failed(100),
    ]);
  });
});

test('lists the paths by which Checkmk walks to its data, each as an object with one key', async () => {
  const [task] = await admin.get<{ upid: string }[]>(`${node.path}/tasks`, { start: 0, limit: 5000 });
  for (const [path, names] of Object.entries({
    '/': ['cluster', 'nodes', 'version'],
    '/cluster': ['backup', 'resources', 'replication', 'status', 'ha'],
    [node.path]: ['subscription', 'tasks', 'qemu', 'lxc', 'version', 'time', 'replication', 'storage'],
    [`${node.path}/qemu/101`]: ['snapshot', 'config'],
    [`${node.path}/lxc/100`]: ['snapshot', 'config'],
    [`${node.path}/tasks/${task?.upid}`]: ['log'],
  })) {
    const entries = await admin.get<object[]>(path);
    for (const entry of entries) expect(Object.keys(entry).join(), path).toMatch(/^(?:name|subdir)$/);
    expect(entries.flatMap(Object.values), path).toEqual(expect.arrayContaining(names));
  }
  await admin.call('POST', '/cluster/backup', { vmid: '100', storage: 'local', schedule: 'yearly' });
  expect(await admin.get('/cluster/backup')).toContainEqual(
    expect.objectContaining({ vmid: '100', enabled: 1 }),
  );
});

describe('undeclared fields', () => {
  test.each(['local', 'store'])('names the guest type of each backup on %s', async (storage) => {
    const path = `${node.path}/storage/${storage}/content`;
    const backups = await admin.get<{ vmid: number; subtype: string }[]>(path, { content: 'backup' });
    expect(new Set(backups.map(({ vmid, subtype }) => `${vmid} ${subtype}`))).toEqual(
      new Set(['100 lxc', '101 qemu']),
    );
  });

  test('has the counters of each drive in the status and in the full list', async () => {
    const counters = { blockstat: { scsi0: { rd_bytes: expect.any(Number), wr_operations: 0 } } };
    expect(await admin.get(`${node.path}/qemu/101/status/current`)).toMatchObject(counters);
    expect(await admin.get(`${node.path}/qemu`, { full: 1 })).toMatchObject([counters]);
  });

  test('adds up the running guests of a pool', async () => {
    expect(await admin.get('/cluster/resources')).toContainEqual(
      expect.objectContaining({ id: '/pool/web', maxmem: 64 * 1024 ** 2, maxcpu: 1 }),
    );
  });

  test('lists the image formats of a storage in the older form too', async () => {
    expect(await admin.get(`${node.path}/storage`, { storage: 'local', format: 1 })).toMatchObject([
      { format: [{ qcow2: 1, raw: 1 }, 'qcow2'] },
    ]);
  });
});
