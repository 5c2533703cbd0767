/**
 * Tests disk copies that are interrupted while the guest is writing. At various points, the worker is killed
 * or the task is stopped. The guest must keep running without data loss, nothing of the copy may remain, and
 * the config must match QEMU's state.
 *
 * @module-tag safety
 */
import { createHash } from 'node:crypto';
import { copyFile, mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import type { Parameters } from '../../support/node/http-client.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { GuestShell } from '../../support/vm/guest-shell.ts';
import { qmp } from '../../support/vm/qmp.ts';

let node: TestNode;
let admin: ApiSession;
let shell: GuestShell;
const diskSizeGib = 0.015625;
/** Bandwidth limit in KiB/s at which copying the disk takes two seconds. */
const slowBwlimit = 8 * 1024;

beforeAll(async () => {
  const tiny = await buildTinyGuest(testCacheDir());
  node = await startNode({ withoutTrash: true });
  admin = await node.admin();
  const folder = join(node.dataDir, 'storage/template/iso');
  await mkdir(folder, { recursive: true });
  await copyFile(tiny.iso, join(folder, 'tiny.iso'));
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 300,
    memory: 128,
    serial0: 'socket',
    scsihw: 'virtio-scsi-single',
    boot: 'order=ide2',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    scsi0: `local:${diskSizeGib},iothread=1`,
    scsi1: `local:${diskSizeGib / 2},format=raw`,
  });
  await admin.run('POST', qemu(300, '/status/start'));
  shell = new GuestShell(node.guestSocket(300, 'serial0'));
  await shell.ready();
  // The guest detects the disks in arbitrary order, so identify them by their size in sectors.
  await shell.run(
    'for d in sda sdb; do [ $(cat /sys/block/$d/size) = 32768 ] && ln -s /dev/$d /tmp/scsi0 || ln -s /dev/$d /tmp/scsi1; done',
  );
  for (const disk of ['scsi0', 'scsi1'])
    await shell.run(`dd if=/dev/urandom of=/tmp/${disk} bs=1M conv=notrunc; sync`, 120);
  await shell.run(`echo ${Buffer.from(writer).toString('base64')} | base64 -d > /tmp/write`);
});
afterAll(async () => {
  shell?.close();
  await node?.stop();
});

/**
 * Guest script that writes an increasing counter to both disks in turn and syncs each write. The script also
 * writes random data all over the first disk. In a consistent copy, the second disk's counter is never ahead
 * of the first disk's counter.
 */
const writer = `i=0
while [ ! -e /tmp/enough ]; do
  i=$((i+1))
  for disk in scsi0 scsi1; do
    printf '%08d' $i | dd of=/tmp/$disk bs=512 count=1 conv=notrunc,fsync 2>/dev/null
  done
  dd if=/dev/urandom of=/tmp/scsi0 bs=64k count=4 seek=$((16 + i * 37 % 224)) conv=notrunc,fsync 2>/dev/null
  echo $i > /tmp/count
done
touch /tmp/stopped
`;

const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const config = (vmid: number) => admin.get<Record<string, string>>(qemu(vmid, '/config'));
const storage = () => join(node.dataDir, 'storage/images');
const fileOf = (value = '') => join(storage(), (value.split(',')[0] ?? '').replace(/^local:/, ''));
const images = async (vmid: number) =>
  (await readdir(join(storage(), String(vmid))).catch(() => [])).map((file) => `${vmid}/${file}`).sort();

/** Returns the content of a disk. The disk must not be written to during the call. */
async function contentOf(value: string | undefined): Promise<Buffer> {
  const raw = join(node.dataDir, 'content.raw');
  const path = fileOf(value);
  const format = path.endsWith('.raw') ? 'raw' : 'qcow2';
  await run('qemu-img', ['convert', '-U', '-f', format, '-O', 'raw', path, raw]);
  try {
    return await readFile(raw);
  } finally {
    await rm(raw);
  }
}

const startWriter = () => shell.run('rm -f /tmp/enough /tmp/stopped; sh /tmp/write >/dev/null 2>&1 & true');
/** Stops the writer script and returns its number of iterations. */
async function stopWriter(): Promise<number> {
  await shell.run('touch /tmp/enough');
  await shell.waitForOutput('ls /tmp/stopped', /^\/tmp\/stopped$/m);
  return Number(await shell.run('cat /tmp/count'));
}

/**
 * Returns the MD5 of a disk as the guest reads it and the MD5 of its image file. The writer must be stopped.
 */
async function checksums(disk: string, value: string | undefined): Promise<[guest: string, image: string]> {
  const guest = await shell.run(`dd if=/tmp/${disk} bs=1M iflag=direct 2>/dev/null | md5sum`, 120);
  return [
    guest.split(' ')[0] ?? '',
    createHash('md5')
      .update(await contentOf(value))
      .digest('hex'),
  ];
}

/**
 * Stops the writer and asserts that the images named in the config match what the guest reads from its disks.
 */
async function assertDataIntact(): Promise<void> {
  expect(await stopWriter()).toBeGreaterThan(0);
  const { scsi0, scsi1, lock } = await config(300);
  expect(lock).toBeUndefined();
  for (const [disk, value] of [
    ['scsi0', scsi0],
    ['scsi1', scsi1],
  ] as const) {
    const [guest, image] = await checksums(disk, value);
    // On a mismatch, read both checksums again to show whether the guest's view or the image is still
    // changing.
    const again = guest === image ? [] : await checksums(disk, value);
    expect([disk, guest, again]).toEqual([disk, image, []]);
  }
}

/**
 * Asserts that QEMU has no jobs or block nodes left from a copy, and that only the images in the config
 * exist.
 */
async function assertNoCopyLeftovers(): Promise<void> {
  const values = await config(300);
  const configuredImages = Object.entries(values)
    .filter(([key]) => /^(scsi|unused)\d+$/.test(key))
    .map(([, value]) => (value.split(',')[0] ?? '').replace(/^local:/, ''));
  expect(await images(300)).toEqual(configuredImages.sort());
  expect(await qmp(node.guestSocket(300, 'qmp'), 'query-jobs')).toEqual([]);
  const nodes = (await qmp(node.guestSocket(300, 'qmp'), 'query-named-block-nodes', { flat: true })) as {
    'node-name': string;
    file: string;
  }[];
  expect(nodes.filter((blockNode) => /scsi/.test(blockNode['node-name']))).toHaveLength(6);
  const open = new Set(nodes.map((blockNode) => blockNode.file).filter((file) => file.startsWith(storage())));
  expect([...open].sort()).toEqual([values.scsi0, values.scsi1].map(fileOf).sort());
  const status = await admin.get<{ qmpstatus: string }>(qemu(300, '/status/current'));
  expect(status.qmpstatus).toBe('running');
}

const kill = (upid: string) => {
  try {
    process.kill(Number.parseInt(upid.split(':')[2] ?? '', 16), 'SIGKILL');
  } catch {
    // The worker has already exited.
  }
};
const stop = (upid: string) => admin.request('DELETE', `${node.path}/tasks/${encodeURIComponent(upid)}`);

/**
 * Waits until QEMU is copying. Uses the daemon's QMP connection, because the task occupies QEMU's other QMP
 * socket.
 */
const waitForCopyProgress = () =>
  waitFor(
    async () => {
      const text = await admin.call<string>('POST', qemu(300, '/monitor'), { command: 'info block-jobs' });
      return Number(/Completed (\d+) of/.exec(text)?.[1] ?? 0) > 4 * 1024 * 1024;
    },
    { timeout: 30, every: 50, what: 'a copy under way' },
  );

const moveParams = async (): Promise<Parameters> => {
  const format = /qcow2/.test((await config(300)).scsi0 ?? '') ? 'raw' : 'qcow2';
  return { disk: 'scsi0', storage: 'local', format, delete: 1 };
};

/** Interrupts a task while QEMU is copying the task's disk, and asserts that the task fails. */
async function interruptCopy(upid: string, end: (upid: string) => unknown): Promise<void> {
  await waitForCopyProgress();
  await end(upid);
  expect((await admin.waitForTask(upid, 120)).exitstatus).not.toBe('OK');
}

test.each([
  ['the worker is killed', kill],
  ['the task is stopped', stop],
])('keeps the source disk intact when %s during a live move', async (_name, end) => {
  await startWriter();
  const before = await config(300);
  const params = { ...(await moveParams()), bwlimit: slowBwlimit };
  await interruptCopy(await admin.call<string>('POST', qemu(300, '/move_disk'), params), end);
  expect((await config(300)).scsi0).toBe(before.scsi0);
  await assertNoCopyLeftovers();
  await assertDataIntact();
});

test('removes the partial clone when the task is stopped during a full clone of a running guest', async () => {
  await startWriter();
  const params = { newid: 301, full: 1, bwlimit: slowBwlimit };
  await interruptCopy(await admin.call<string>('POST', qemu(300, '/clone'), params), stop);
  expect((await admin.request('GET', qemu(301, '/config'))).status).toBe(500);
  expect(await images(301)).toEqual([]);
  await assertNoCopyLeftovers();
  await assertDataIntact();
});

test('removes the partial clone when the worker is killed during a full clone of a stopped guest', async () => {
  await admin.run('POST', `${node.path}/qemu`, { vmid: 310, memory: 32, scsi0: `local:${diskSizeGib}` });
  const { scsi0 } = await config(310);
  await run('qemu-io', ['-f', 'qcow2', '-c', 'write -q -P 7 0 16M', fileOf(scsi0)]);
  const upid = await admin.call<string>('POST', qemu(310, '/clone'), {
    newid: 301,
    bwlimit: slowBwlimit / 2,
  });
  await waitFor(async () => (await images(301)).length === 1, { timeout: 60, every: 20, what: 'the target' });
  await sleep(500);
  kill(upid);
  expect((await admin.waitForTask(upid, 120)).exitstatus).not.toBe('OK');
  expect((await admin.request('GET', qemu(301, '/config'))).status).toBe(500);
  expect(await images(301)).toEqual([]);
  await admin.run('DELETE', qemu(310));
});

test('keeps all data on one of the two images when the worker of a move is killed at any point', async () => {
  for (let round = 0; round < 2; round++) {
    await startWriter();
    const upid = await admin.call<string>('POST', qemu(300, '/move_disk'), await moveParams());
    await sleep(80 + round * 200);
    kill(upid);
    await admin.waitForTask(upid, 60);
    // If the worker died after switching to the copy but before removing the source volume, the source
    // remains as an unused disk.
    const { unused0 } = await config(300);
    if (unused0 !== undefined) await admin.call('PUT', qemu(300, '/unlink'), { idlist: 'unused0', force: 1 });
    await assertNoCopyLeftovers();
    await assertDataIntact();
  }
});

test('includes concurrent writes in an uninterrupted live move', async () => {
  await startWriter();
  // On a fast machine, the guest writes faster than this limit.
  await admin.run('POST', qemu(300, '/move_disk'), { ...(await moveParams()), bwlimit: slowBwlimit });
  await assertNoCopyLeftovers();
  await assertDataIntact();
});

test('clones all disks of a running guest at the same point in time', async () => {
  await startWriter();
  await admin.run('POST', qemu(300, '/clone'), { newid: 301, full: 1, bwlimit: 8 * slowBwlimit });
  await assertNoCopyLeftovers();
  const { scsi0, scsi1 } = await config(301);
  const [first, second] = [await contentOf(scsi0), await contentOf(scsi1)].map((content) =>
    Number(content.toString('latin1', 0, 8)),
  );
  expect(second).toBeGreaterThan(0);
  expect([second, Number(second) + 1]).toContain(first);
  expect(await stopWriter()).toBeGreaterThanOrEqual(first ?? 0);
  await admin.run('DELETE', qemu(301));
});
