/** Checks the consistency of backups of a Debian guest that continuously writes numbered, checksummed records. */
import { createHash } from 'node:crypto';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { ApiSession } from '../node/api-session.ts';
import type { TestNode } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';
import { shell } from './agent-checks.ts';

let node: TestNode;
let admin: ApiSession;
let folder: string;
let vmid: number;

/**
 * Shell script that appends records of the form `NUMBER TEXT CHECKSUM`, where the checksum is the SHA-256 of
 * the first two fields. Each record is synced to disk before the next is written.
 */
const writer = `n=0; while :; do n=$((n+1)); line="$n $RANDOM"; sum=$(printf %s "$line" | sha256sum)
echo "$line \${sum%% *}" >>/var/records; sync /var/records; echo $n >/run/written; done`;

const inGuest = (script: string) => shell({ session: admin, path: `${node.path}/qemu/${vmid}` }, script);
/** Returns the number of the last record that was synced to disk. */
const lastSyncedRecord = async () => Number(await inGuest('cat /run/written'));

async function startWriting(): Promise<void> {
  admin = await node.admin();
  folder = await mkdtemp('/var/tmp/ryokan-records-');
  await node.addStorage({ storage: 'store', type: 'dir', path: folder, content: 'backup', deduplicate: 1 });
  // Run the script from a file, because systemd would expand the variables in a command line.
  await inGuest(`cat >/run/writer <<'END'\n${writer}\nEND\nsystemd-run --unit=records bash /run/writer`);
  await waitFor(async () => (await lastSyncedRecord().catch(() => 0)) > 5, {
    timeout: 120,
    every: 1000,
    what: 'the first records',
  });
}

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
  const copy = vmid + 20;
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

/** Defines the tests for a running VM whose agent responds. */
export function backupTests(getNode: () => TestNode, guest: number): void {
  beforeAll(() => {
    [node, vmid] = [getNode(), guest];
    return startWriting();
  });
  afterAll(async () => {
    await inGuest('systemctl stop records');
    await node.cli('pvesm', 'remove', 'store');
    await rm(folder, { recursive: true });
  });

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
}
