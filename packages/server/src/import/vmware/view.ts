/** Opens the disks of a VMware VM for the import assistant. Nothing is created at the source. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { chunkBytes } from '../../storage/copy/blocks/changed-chunks.ts';
import { LockedFileError } from '../../storage/sources/vmware/files.ts';
import { VmdkReader, windowBytes } from '../../storage/sources/vmware/vmdk-reader.ts';
import type { ImportSource, PeekedDisk, SourceView, ViewRequest } from '../assistant/source.ts';
import { blockersOf } from './description.ts';
import type { VmDisk, VmwareVm } from './vm.ts';

function requireDisk({ disks }: VmwareVm, key: string): VmDisk {
  const disk = disks.find((candidate) => candidate.key === key);
  if (disk) return disk;
  throw new RyokanError(
    'not-found',
    msg`[vmware.noSuchDisk] the VM no longer has a readable disk ${key}. Check the plan again`,
  );
}

/** A running VM writes only to the top layer of each disk, so the layers below it are a consistent state. */
export function viewOf(
  vm: VmwareVm,
  { isRunning, live, isFirstCopy }: Omit<ViewRequest, 'name'> & { isRunning: boolean },
): SourceView {
  const [blocker] = blockersOf(vm);
  if (blocker) throw new RyokanError('unsupported', blocker.message);
  if (isRunning && !live)
    throw new RyokanError(
      'state',
      msg`[vmware.notOff] the VM is not shut down at the source. Shut it down and try again`,
    );
  const pathOf = ({ layers }: VmDisk): string => {
    // A folder may not reveal that its VM runs, and a copy of a layer that changes afterward cannot be updated.
    const layer = isRunning ? layers[1] : (live && isFirstCopy && layers[1]) || layers[0];
    if (layer) return layer.path;
    throw new RyokanError(
      'unsupported',
      msg`[vmware.needsSnapshot] a running VM can only be read from a snapshot of all its disks. Take a snapshot in VMware, or shut the VM down`,
    );
  };
  for (const disk of vm.disks) pathOf(disk);
  return {
    async openDisk(key) {
      const disk = requireDisk(vm, key);
      const reader = await VmdkReader.open(vm.files, pathOf(disk));
      // A running VM need not update the times of its files, so a later pass must never recognize this state.
      const mayChange = live && pathOf(disk) === disk.layers[0]?.path;
      return {
        size: reader.size,
        version: mayChange ? `live ${reader.version}` : reader.version,
        read: ({ offset, length }) => reader.stream(offset, offset + length),
        async changesSince(version) {
          const depth = reader.layersSince(version);
          if (depth === undefined) return undefined;
          return {
            chunks: await reader.chunksIn(depth, chunkBytes),
            apply: (offset, data) => reader.overlay(depth, offset, data),
          };
        },
        async close() {},
      };
    },
  };
}

/** VMware locks the top layer of a running VM, so this prefers the latest snapshot. */
export async function peekDisks(
  vm: VmwareVm,
  keys: readonly string[],
  isRunning: boolean,
): Promise<PeekedDisk[]> {
  const disks: PeekedDisk[] = [];
  for (const key of keys) {
    const { path, layers } = requireDisk(vm, key);
    const reader = await VmdkReader.open(vm.files, (isRunning && layers[1]?.path) || path);
    disks.push({ key, size: reader.size, version: reader.version, read: reader.read.bind(reader) });
  }
  return disks;
}

export async function probeDisk(
  vm: VmwareVm,
  key: string,
  isRunning: boolean,
): Promise<Awaited<ReturnType<ImportSource['probe']>>> {
  try {
    const reader = await VmdkReader.open(vm.files, requireDisk(vm, key).path);
    const start = performance.now();
    const { length } = await reader.read(0, Math.min(reader.size, windowBytes));
    return length < windowBytes
      ? {}
      : { bytesPerSecond: Math.round((length * 1000) / (performance.now() - start)) };
  } catch (error) {
    if (!isRunning || !(error instanceof LockedFileError)) throw error;
    const message = msg`[vmware.lockedWhileRunning] VMware locks this disk while the VM is running, so only its descriptor was checked`;
    return { note: { level: 'warning', key, message } };
  }
}
