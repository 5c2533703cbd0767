/**
 * Checks backup consistency with a Debian guest that continuously writes numbered, checksummed records to its
 * file system. This is a lab test because it needs two boots of about 60 s each.
 */
import { createHash } from 'node:crypto';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildDebianImage } from '../support/images/debian-image.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { jsonOf } from '../support/node/http-client.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';
import { shell, waitForGuestAgent } from '../support/vm/agent-checks.ts';

let node: TestNode;
let admin: ApiSession;
let folder: string;

const vmid = 520;
/**
 * Shell script that appends records of the form `NUMBER TEXT CHECKSUM`, where the checksum is the SHA-256 of
 * the first two fields. Each record is synced to disk before the next is written.
 */
const writer = `n=0; while :; do n=$((n+1)); line="$n $RANDOM"; sum=$(printf %s "$line" | sha256sum)
echo "$line \${sum%% *}" >>/var/records; sync /var/records; echo $n >/run/written; done`;

const inGuest = (script: string) => shell({ session: admin, path: `${node.path}/qemu/${vmid}` }, script);
/** Returns the number of the last record that was synced to disk. */
const lastSyncedRecord = async () => Number(await inGuest('cat /run/written'));

beforeAll(async () => {
  const image = await buildDebianImage(testCacheDir());
  node = await startNode({ name: 'records1' });
  admin = await node.admin();
  folder = await mkdtemp('/var/tmp/ryokan-records-');
  await node.addStorage({ storage: 'store', type: 'dir', path: folder, content: 'backup', deduplicate: 1 });
  const response = await admin.uploadFile(`${node.path}/storage/local/upload`, image.path, {
    content: 'import',
  });
  expect((await admin.waitForTask(jsonOf<string>(response).data, 300)).exitstatus).toBe('OK');
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    name: 'records',
    memory: 512,
    cores: 2,
    agent: 1,
    boot: 'order=scsi0',
    scsihw: 'virtio-scsi-pci',
    scsi0: 'local:0,import-from=local:import/debian.qcow2',
  });
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  await waitForGuestAgent({ session: admin, path: `${node.path}/qemu/${vmid}` }, 900);
  // Run the script from a file, because systemd would expand the variables in a command line.
  await inGuest(`cat >/run/writer <<'END'\n${writer}\nEND\nsystemd-run --unit=records bash /run/writer`);
  await waitFor(async () => (await lastSyncedRecord().catch(() => 0)) > 5, {
    timeout: 120,
    every: 1000,
    what: 'the first records',
  });
}, 1_800_000);
afterAll(async () => {
  await node?.stop();
  if (folder) await rm(folder, { recursive: true });
});

/**
 * Backs up the guest while it is writing. Returns the backup's volume ID and the number of the last record
 * written before the backup started.
 */
async function backUp(storage: string): Promise<{ readonly volid: string; readonly before: number }> {
  const before = await lastSyncedRecord();
  await admin.run('POST', `${node.path}/vzdump`, { vmid, storage }, 600);
  expect(await lastSyncedRecord()).toBeGreaterThan(before);
  const list = await admin.get<{ volid: string; ctime: number }[]>(
    `${node.path}/storage/${storage}/content?content=backup`,
  );
  return { volid: list.sort((a, b) => a.ctime - b.ctime).at(-1)?.volid ?? '', before };
}

/** Restores a backup, asserts that its file system is clean and returns the records in it. */
async function recordsIn(volid: string): Promise<string[]> {
  const copy = vmid + 1;
  await admin.run('POST', `${node.path}/qemu`, { vmid: copy, archive: volid, unique: 1 }, 600);
  const image = join(folder, 'disk.raw');
  const { scsi0 = '' } = await admin.get<{ scsi0?: string }>(`${node.path}/qemu/${copy}/config`);
  const disk = join(node.dataDir, 'storage/images', scsi0.replace(/^local:|,.*$/g, ''));
  await run('qemu-img', ['convert', '-O', 'raw', disk, image]);
  const root = `${image}?offset=${await secondPartitionOffset(image)}`;
  // The file system must need neither repair nor journal replay.
  const { stdout } = await run('e2fsck', ['-f', '-n', root]);
  expect(stdout).not.toMatch(/recovery|journal|errors/i);
  const { stdout: text } = await run('debugfs', ['-R', 'cat /var/records', root]);
  await rm(image);
  await admin.run('DELETE', `${node.path}/qemu/${copy}`);
  return text.trimEnd().split('\n');
}

/** Returns the byte offset of the second partition in the image's MBR. */
async function secondPartitionOffset(image: string): Promise<number> {
  const disk = await open(image, 'r');
  try {
    const { buffer } = await disk.read(Buffer.alloc(512), 0, 512, 0);
    return buffer.readUInt32LE(446 + 16 + 8) * 512;
  } finally {
    await disk.close();
  }
}

function expectComplete(records: readonly string[], before: number): void {
  expect(records.length).toBeGreaterThanOrEqual(before);
  for (const [index, record] of records.entries()) {
    const [number = '', text = '', sum] = record.split(' ');
    expect([number, sum]).toEqual([
      String(index + 1),
      createHash('sha256').update(`${number} ${text}`).digest('hex'),
    ]);
  }
}

test('an archive has a clean file system and all records written before the backup started', async () => {
  const { volid, before } = await backUp('local');
  expectComplete(await recordsIn(volid), before);
}, 900_000);

test('full and incremental deduplicated backups have a clean file system and all earlier records', async () => {
  for (let round = 0; round < 2; round++) {
    const { volid, before } = await backUp('store');
    expectComplete(await recordsIn(volid), before);
  }
}, 900_000);

test('the guest agent responds in a boot test of the backup', async () => {
  const { volid } = await backUp('store');
  await admin.run('POST', `${node.path}/vzdump/boot-test`, { volume: volid, timeout: 600 }, 700);
}, 900_000);
