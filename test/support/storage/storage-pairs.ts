/**
 * Copies disks between all pairs of storages, using every stream format that both sides support, and compares
 * checksums.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { withPooledBuffer } from '../../../packages/server/src/host/native/buffer-pool.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  receiveFormats,
  receiveVolume,
  type StreamServices,
  sendFormats,
  sendVolume,
} from '../../../packages/server/src/storage/copy/streams/volume-streams.ts';
import { parseStorageConfig } from '../../../packages/server/src/storage/core/config/storage-config.ts';
import type { VolumeFormat } from '../../../packages/server/src/storage/core/driver.ts';
import { withNewImage } from '../../../packages/server/src/storage/images/image-writer.ts';
import { readsAsZeros } from '../../../packages/server/src/storage/images/new-image.ts';
import { imageOptions, keyObjects } from '../../../packages/server/src/storage/images/qemu-img.ts';
import { servicesWithStorages } from './storage-services.ts';

const mib = 1024 ** 2;
const size = 8 * mib;
const task = { signal: new AbortController().signal, undo: () => {}, progress: () => {} };

/**
 * Runs the copies and returns one line for each, such as `one qcow2 -> two raw (raw+size)`. `text` is the
 * content of storage.cfg, `folder` is a scratch directory, and `documents` holds the storage secrets.
 */
export async function copyBetweenAllStorages(
  text: string,
  folder: string,
  documents: Readonly<Record<string, string>> = {},
): Promise<string[]> {
  const services = await servicesWithStorages(text, folder, documents);
  const { storage } = services;
  const { storages } = parseStorageConfig(text);
  const done: string[] = [];
  for (const { storage: source } of storages) {
    const { capabilities } = await storage.driver(source);
    const formats = capabilities.imageFormats.filter((format) => format !== 'subvol' && format !== 'vmdk');
    for (const format of formats)
      done.push(...(await copyToAllTargets(services, source, format, storages, folder)));
  }
  return done;
}

async function copyToAllTargets(
  services: StreamServices,
  source: string,
  format: VolumeFormat,
  targets: readonly { readonly storage: string }[],
  folder: string,
): Promise<string[]> {
  const { storage } = services;
  const volid = await storage.allocate(source, { vmid: 100, format, size });
  const expected = await fill(services, volid);
  expect([volid, await checksum(services, volid, folder)]).toEqual([volid, expected]);
  const done: string[] = [];
  for (const stream of await sendFormats(services, await storage.info(volid))) {
    const path = join(folder, 'stream');
    const file = await open(path, 'w');
    await sendVolume(
      services,
      { volid, format: stream },
      async (bytes) => void (await file.write(bytes)),
      task,
    );
    await file.close();
    for (const { storage: target } of targets) {
      const { imageFormats } = (await storage.driver(target)).capabilities;
      const requiredFormat = stream === 'zfs' ? format : stream === 'qcow2+size' ? 'qcow2' : undefined;
      const volume = requiredFormat ?? (imageFormats[0] as VolumeFormat);
      if (!(await receiveFormats(services, target, volume)).includes(stream)) continue;
      const request = { storage: target, vmid: 200, format: stream, volume } as const;
      const copy = await receiveVolume(services, request, createReadStream(path), task);
      const name = `${source} ${format} -> ${target} ${volume} (${stream})`;
      expect([name, await checksum(services, copy, folder)]).toEqual([name, expected]);
      await storage.remove(copy, 'requested');
      done.push(name);
    }
  }
  await storage.remove(volid, 'requested');
  return done;
}

/** Writes a new volume as a migration or restore does, and returns the SHA-256 that it must have. */
async function fill({ storage, paths }: StreamServices, volid: string): Promise<string> {
  const image = await storage.imageSource(volid);
  const isZeroed = await readsAsZeros(storage, volid);
  // A thick-provisioned volume may contain old data.
  if (!isZeroed)
    await run('qemu-io', [
      ...keyObjects(image),
      '--image-opts',
      '-c',
      'write -q -P 9 0 8M',
      imageOptions(image),
    ]);
  // The first two writes can use direct I/O. The last one is not aligned.
  const writes = [
    [0, mib],
    [5000 * 1024, 100 * 1024],
    [size - 1024, 1024],
  ] as const;
  const content = Buffer.alloc(size);
  await withNewImage(
    image,
    isZeroed,
    { ...task, name: volid, run: paths.run, bypassesCache: true },
    async (disk) => {
      let end = 0;
      for (const [index, [offset, length]] of writes.entries()) {
        if (offset > end) await disk.writeZeroes(end, offset - end);
        await withPooledBuffer((memory) => disk.write(offset, memory.subarray(0, length).fill(index + 1)));
        end = offset + length;
        content.fill(index + 1, offset, end);
      }
    },
  );
  return createHash('sha256').update(content).digest('hex');
}

/** Returns the SHA-256 of the guest-visible disk contents, as read by qemu-img. */
async function checksum({ storage }: StreamServices, volid: string, folder: string): Promise<string> {
  const raw = join(folder, 'raw');
  const image = await storage.imageSource(volid);
  const args = ['convert', '-O', 'raw', ...keyObjects(image), '--image-opts', imageOptions(image), raw];
  await run('qemu-img', args);
  const hash = createHash('sha256');
  for await (const bytes of createReadStream(raw, { end: size - 1 })) hash.update(bytes as Buffer);
  await rm(raw);
  return hash.digest('hex');
}
