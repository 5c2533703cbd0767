/** @module-tag safety */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { NfsClient, NfsError } from '../../tools/nfs/client.ts';
import { createNfsImagesDriver } from './nfs-images.ts';

/** Backing file of each image on the share. */
const images: Readonly<Record<string, string>> = {
  'images/100/base-100-disk-0.qcow2': '',
  'images/101/vm-101-disk-0.qcow2': 'snap-one-vm-101-disk-0.qcow2',
  'images/101/snap-one-vm-101-disk-0.qcow2': '../100/base-100-disk-0.qcow2',
};

function qcow2Header(backing: string): Buffer {
  const header = Buffer.alloc(512);
  header.writeUInt32BE(0x514649fb, 0);
  header.writeUInt32BE(3, 4);
  header.writeBigUInt64BE(backing ? 128n : 0n, 8);
  header.writeUInt32BE(header.write(backing, 128), 16);
  header.writeUInt32BE(16, 20);
  header.writeBigUInt64BE(2n ** 30n, 24);
  return header;
}

const driver = () => createNfsImagesDriver({ storage: 'nas', type: 'nfs', properties: { export: '/srv' } });

beforeEach(() => {
  vi.spyOn(NfsClient.prototype, 'list').mockImplementation(async (folder) =>
    Object.keys(images)
      .filter((path) => path.startsWith(`${folder}/`))
      .map((path) => path.slice(folder.length + 1).split('/'))
      .map(([name = '', file]) => ({
        name,
        isFolder: !!file,
        isFile: !file,
        size: 512,
        used: 512,
        ctime: 0,
      })),
  );
  vi.spyOn(NfsClient.prototype, 'read').mockImplementation(async (path, offset, length) =>
    qcow2Header(images[path] ?? '').subarray(offset, offset + length),
  );
  vi.spyOn(NfsClient.prototype, 'remove').mockResolvedValue();
  vi.spyOn(NfsClient.prototype, 'removeFolder').mockResolvedValue();
});
afterEach(() => vi.restoreAllMocks());

test('does not report the file size as the disk size when the header cannot be read', async () => {
  vi.spyOn(NfsClient.prototype, 'read').mockRejectedValue(new NfsError(5));
  await expect(driver().info('101/vm-101-disk-0.qcow2')).rejects.toThrow('NFS server');
});

test('keeps a base image whose linked clone was created by a node that mounts the share', async () => {
  await expect(driver().remove('100/base-100-disk-0.qcow2')).rejects.toThrow('still in use');
});

const chained = () =>
  createNfsImagesDriver({
    storage: 'nas',
    type: 'nfs',
    properties: { export: '/srv', 'snapshot-as-volume-chain': '1' },
  });

test('refuses to change the snapshots or the name of a volume chain', async () => {
  const name = '101/vm-101-disk-0.qcow2';
  // Keeps a regression from running qemu-img against a server.
  vi.stubEnv('PATH', '');
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.spyOn(NfsClient.prototype, 'makeFolder').mockRejectedValue(new NfsError(5));
  await expect(chained().snapshotCreate(name, 'two')).rejects.toThrow('snapshot-as-volume-chain');
  await expect(chained().snapshotList(name)).rejects.toThrow('snapshot-as-volume-chain');
  await expect(chained().rename(name, 102)).rejects.toThrow('snapshot-as-volume-chain');
});

test('removes the snapshot files of a volume chain with their image', async () => {
  await chained().remove('101/vm-101-disk-0.qcow2');
  expect(vi.mocked(NfsClient.prototype.remove).mock.calls.flat()).toEqual([
    'images/101/vm-101-disk-0.qcow2',
    'images/101/snap-one-vm-101-disk-0.qcow2',
  ]);
});
