/** Serves a disk of an `esxi` storage to qemu-img, for `import-from`. */
import { mkdir, rm } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import pLimit from 'p-limit';
import { boundedCache } from '../../../util/bounded-cache.ts';
import { retryWhile } from '../../../util/wait-until.ts';
import type { ImageSource } from '../../core/driver.ts';
import { NbdServer, type ServedDisk } from '../../images/nbd/server.ts';
import type { VsphereClient } from './client.ts';
import { datastoreFiles } from './datastore-files.ts';
import { maxDictionaryBytes, parseDictionary } from './dictionary.ts';
import { readRange, resolveReference, type VmFiles } from './files.ts';
import { listVms, locateVolume } from './inventory.ts';
import { silenceTimeoutMs } from './transport.ts';
import { resolveChain } from './vmdk-chain.ts';
import { VmdkReader, windowBytes } from './vmdk-reader.ts';

export interface EsxiDisk {
  readonly size: number;
  /** Name of a VM that may be writing to the disk. */
  readonly runningVm: string | undefined;
  /** Path of the snapshot layer with the current data, if the disk is an older layer of a VM. */
  readonly currentLayer: string | undefined;
  /** `folder` is a new directory for the socket. Rejects if the disk changes while `work` runs. */
  serve(folder: string, work: (source: ImageSource) => Promise<void>): Promise<void>;
}

const cachedWindows = 3;
const isConnectionError = (error: unknown) => error instanceof RyokanError && error.code === 'unavailable';

export async function openEsxiDisk(
  client: VsphereClient,
  volume: string,
  signal: AbortSignal,
): Promise<EsxiDisk> {
  const { datacenter, path } = await locateVolume(client, volume);
  const files = datastoreFiles(client, datacenter, signal);
  const reader = await VmdkReader.open(files, path);
  let runningVm: string | undefined;
  let currentLayer: string | undefined;
  for (const vm of await listVms(client)) {
    if (vm.datacenter.id !== datacenter.id || directoryOf(vm.path) !== directoryOf(path)) continue;
    const top = await topLayerOf(files, vm.path, path);
    const isOwner = top !== undefined || posix.dirname(vm.path) === posix.dirname(path);
    if (isOwner && vm.power !== 'off') runningVm = vm.name;
    if (top !== path) currentLayer ??= top;
  }
  // qemu-img reports any failure as an I/O error, so the cause is kept here.
  let failure: unknown;
  const withRetries = async <T>(work: () => Promise<T>): Promise<T> => {
    if (failure) throw failure;
    const waits = { intervalMs: 200, maxIntervalMs: 10_000, timeoutMs: silenceTimeoutMs, signal };
    return retryWhile(isConnectionError, work, waits).catch((error: unknown) => {
      failure = error;
      throw error;
    });
  };
  const disk = inWindows(reader.size, (offset, length) => withRetries(() => reader.read(offset, length)));
  return {
    size: reader.size,
    runningVm,
    currentLayer,
    async serve(folder, work) {
      await mkdir(folder, { mode: 0o700 });
      const socket = join(folder, 'nbd');
      const server = await NbdServer.listen(socket, new Map([['', disk]]));
      try {
        await work({
          source: { driver: 'nbd', 'server.type': 'unix', 'server.path': socket },
          format: 'raw',
        });
      } catch (error) {
        failure ??= error;
        throw failure;
      } finally {
        server.close();
        await rm(folder, { recursive: true, force: true });
      }
      if ((await withRetries(() => VmdkReader.open(files, path))).version !== reader.version)
        throw new RyokanError(
          'state',
          msg`[vmware.diskChanged] '${path}' changed while it was being copied. Shut down its VM and import it again`,
        );
    },
  };
}

/** Omits the datastore, because VMware gives a VM's directory the same name on each one. */
const directoryOf = (path: string): string => posix.dirname(path.slice(path.indexOf('/')));

/** Returns the newest layer of the VM's disk that contains `layer`. The disks of a damaged VM remain importable. */
async function topLayerOf(files: VmFiles, vmxPath: string, layer: string): Promise<string | undefined> {
  const unlessDamaged = <T>(read: () => Promise<T>): Promise<T | undefined> =>
    read().catch((error: unknown) => {
      if (!(error instanceof RyokanError) || isConnectionError(error)) throw error;
      return undefined;
    });
  const vmx = await unlessDamaged(async () => {
    const file = await files.open(vmxPath);
    return parseDictionary(await readRange(file, 0, Math.min(file.size, maxDictionaryBytes))).entries;
  });
  for (const [key, name] of vmx ?? []) {
    if (!key.endsWith('.filename') || !/\.vmdk$/i.test(name)) continue;
    const chain = await unlessDamaged(async () =>
      resolveChain(files, resolveReference(files, vmxPath, name)),
    );
    if (chain?.layers.some(({ path }) => path === layer)) return chain.layers[0]?.path;
  }
  return undefined;
}

/** Turns the many small reads of qemu-img into few large requests, one at a time. */
function inWindows(size: number, read: ServedDisk['read']): ServedDisk {
  const windows = boundedCache<number, Promise<Buffer>>(cachedWindows);
  const queue = pLimit(1);
  const windowAt = (start: number) => {
    const window = windows.get(start) ?? queue(() => read(start, Math.min(windowBytes, size - start)));
    windows.set(start, window);
    return window;
  };
  return {
    size,
    extents: (_offset, length) => [{ length, zero: false }],
    async read(offset, length) {
      const parts: Buffer[] = [];
      for (let start = offset - (offset % windowBytes); start < offset + length; start += windowBytes)
        parts.push((await windowAt(start)).subarray(Math.max(offset - start, 0), offset + length - start));
      return Buffer.concat(parts);
    },
  };
}
