/**
 * Tests encrypted disks: what is stored on the storage, which keys can open a disk, and that a running guest
 * does not expose its key.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { createLogger } from '../../../packages/server/src/host/log.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  receiveVolume,
  sendFormats,
  sendVolume,
} from '../../../packages/server/src/storage/copy/streams/volume-streams.ts';
import { createStorageManager } from '../../../packages/server/src/storage/core/configured-storages.ts';
import type { BackendStreams, DriverFactory } from '../../../packages/server/src/storage/core/driver.ts';
import { type StorageType, storageTypes } from '../../../packages/server/src/storage/core/registry.ts';
import { imageOptions, keyObjects } from '../../../packages/server/src/storage/images/qemu-img.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { qmp } from '../../support/vm/qmp.ts';

const mib = 1024 ** 2;
let folder: string;
let storage: ReturnType<typeof createStorageManager>;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-encryption-'));
  const paths = { root: folder, storage: join(folder, 'storage') };
  await mkdir(join(folder, 'run'));
  const log = createLogger('test', 'silent');
  storage = createStorageManager({ store: new MemoryStore(), paths, node: 'test', log });
});
afterAll(() => rm(folder, { recursive: true }));

async function io(volid: string, command: string): Promise<string> {
  const image = await storage.imageSource(volid);
  const args = [...keyObjects(image), '--image-opts', '-c', command, imageOptions(image)];
  return (await run('qemu-io', args)).stdout;
}

it('stores a disk encrypted and keeps its data when it is reassigned to another guest', async () => {
  const volid = await storage.allocate('local', { vmid: 100, format: 'luks', size: 8 * mib });
  expect(volid).toBe('local:100/vm-100-disk-0.luks');
  expect((await storage.info(volid)).size).toBe(8 * mib);
  await io(volid, 'write -q -P 0x41 1M 64k');
  const bytes = await readFile(await storage.path(volid));
  expect(bytes.subarray(0, 4).toString('latin1')).toBe('LUKS');
  expect(bytes.includes(Buffer.alloc(32, 0x41))).toBe(false);
  await storage.resize(volid, 16 * mib);

  const renamed = await storage.rename(volid, 200);
  expect(await io(renamed, 'read -P 0x41 1M 64k')).not.toMatch(/fail/i);
  // The previous owner's key must no longer open the disk.
  const previousKey = (
    await storage.imageSource(await storage.allocate('local', { vmid: 100, format: 'luks', size: mib }))
  ).key;
  const image = { ...(await storage.imageSource(renamed)), ...(previousKey ? { key: previousKey } : {}) };
  const attempt = run('qemu-io', [
    ...keyObjects(image),
    '--image-opts',
    '-c',
    'read 0 512',
    imageOptions(image),
  ]);
  await expect(attempt).rejects.toThrow(/Invalid password/);
}, 60_000);

it('streams a disk decrypted, and allows an encrypted stream with snapshots only for the same guest', async () => {
  // Fakes a backend that has its own stream format, as ZFS does.
  const dir = storageTypes.dir as StorageType;
  const create: DriverFactory = (config, host) => {
    const driver = dir.create(config, host);
    return Object.assign(driver, {
      streams: {
        format: 'zfs',
        send: async (name, _state, sink) => sink(await readFile(driver.path(name))),
        async receive({ vmid, format }, input) {
          const name = await driver.allocate({ vmid, format, size: 8 * mib });
          await writeFile(driver.path(name), input);
          return name;
        },
      } satisfies BackendStreams,
    });
  };
  const paths = { root: folder, storage: join(folder, 'streams'), run: folder, spool: folder };
  const manager = createStorageManager({
    store: new MemoryStore(),
    paths,
    node: 'test',
    log: createLogger('test', 'silent'),
    types: { dir: { ...dir, create } },
  });
  const services = { storage: manager, paths };
  const volid = await manager.allocate('local', { vmid: 100, format: 'luks', size: 8 * mib });
  const disk = await manager.info(volid);
  expect(await sendFormats(services, disk)).toEqual(['raw+size']);
  expect(await sendFormats(services, disk, { withSnapshots: true })).toEqual(['zfs']);

  const parts: Buffer[] = [];
  const task = { signal: new AbortController().signal, undo: () => {}, progress: () => {} };
  const sink = async (bytes: Buffer) => void parts.push(Buffer.from(bytes));
  await sendVolume(services, { volid, format: 'zfs', withSnapshots: true }, sink, task);
  const receive = (vmid: number) => {
    const request = { storage: 'local', format: 'zfs', volume: 'luks', vmid } as const;
    return receiveVolume(services, request, Readable.from(parts), task);
  };
  await expect(receive(200)).rejects.toThrow(/encrypted for another guest/);
  expect(await receive(100)).toMatch(/vm-100-disk-1\.luks$/);
}, 60_000);

let node: TestNode | undefined;
let admin: ApiSession;
afterAll(() => node?.stop());

/** Runs a qemu-io read or write on a disk of a running guest. qemu-io sees the same data as the guest. */
async function inGuest(vmid: number, disk: string, command: string): Promise<void> {
  const socket = node?.guestSocket(vmid, 'qmp') ?? '';
  const output = await qmp(socket, 'human-monitor-command', {
    'command-line': `qemu-io -d ${disk} "${command}"`,
  });
  expect(output).not.toMatch(/fail|error|invalid/i);
}

it('keeps disks encrypted through clone, move, backup and restore without exposing the key', async () => {
  node = await startNode();
  admin = await node.admin();
  const qemu = (vmid: number, path = '') => `${node?.path}/qemu/${vmid}${path}`;
  const config = (vmid: number) => admin.get<Record<string, string>>(qemu(vmid, '/config'));
  const disk = 'local:0.015625,format=luks';
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 500,
    memory: 64,
    scsihw: 'virtio-scsi-single',
    scsi0: disk,
    scsi1: 'local:0.015625',
  });
  await admin.run('POST', qemu(500, '/status/start'));
  await inGuest(500, 'scsi0', 'write -P 0x41 1M 64k');
  // Hotplug an encrypted disk, then encrypt a plain disk while the guest is running.
  await admin.run('POST', qemu(500, '/config'), { scsi2: disk });
  await inGuest(500, 'scsi2', 'write -P 0x42 1M 64k');
  await inGuest(500, 'scsi1', 'write -P 0x43 1M 64k');
  await admin.run('POST', qemu(500, '/move_disk'), {
    disk: 'scsi1',
    storage: 'local',
    format: 'luks',
    delete: true,
  });
  await inGuest(500, 'scsi1', 'read -P 0x43 1M 64k');
  expect((await config(500)).scsi1).toMatch(/\.luks,/);

  const key = await readFile(join(node.dataDir, 'run/disk-keys/500'), 'utf8');
  expect(key.length).toBeGreaterThan(40);
  expect((await run('ps', ['axww', '-o', 'args'])).stdout).not.toContain(key);
  const found = await run(
    'grep',
    ['--recursive', '--files-with-matches', '--fixed-strings', key, node.dataDir],
    {
      okCodes: [0, 1],
    },
  );
  expect(found.stdout.trim()).toBe(join(node.dataDir, 'run/disk-keys/500'));

  await admin.run('POST', qemu(500, '/clone'), { newid: 501, full: true, format: 'qcow2' });
  await admin.run('POST', `${node.path}/vzdump`, { vmid: 500, storage: 'local' });
  const [backup] = await admin.get<{ volid: string }[]>(`${node.path}/storage/local/content?content=backup`);
  await admin.run('POST', `${node.path}/qemu`, { vmid: 502, archive: backup?.volid ?? '' });
  for (const vmid of [501, 502]) {
    const { scsi0 } = await config(vmid);
    expect(scsi0).toMatch(new RegExp(`^local:${vmid}/vm-${vmid}-disk-\\d\\.luks,`));
    await admin.run('POST', qemu(vmid, '/status/start'));
    for (const [name, byte] of [
      ['scsi0', 0x41],
      ['scsi1', 0x43],
      ['scsi2', 0x42],
    ] as const)
      await inGuest(vmid, name, `read -P ${byte} 1M 64k`);
  }
}, 240_000);
