/** Chooses the storage, name and size of the volume that holds a VM's saved state. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { removeGuestVolume } from '../../../storage/deletion/guest-volumes.ts';
import { InheritedVolumes } from '../../../storage/deletion/inherited-volumes.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import { stateBytes } from '../../core/config/guest-size.ts';
import { assertStorageFreeSpace } from '../../core/free-space.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { vmMemoryMib } from '../command-line/context.ts';
import { requireQemuConfig } from '../config.ts';
import { isCdrom, parseDrive, refersToVolume } from '../drive-value.ts';
import { volumeName } from '../volume-name.ts';

/** Maximum number of volume names to try. */
const maxNameAttempts = 20;

/**
 * Chooses the storage for a saved state. In order of preference, this is `wanted`, the VM's `vmstatestorage`,
 * a storage that holds one of its disks (shared ones first), or `local`. Rejects with 'unsupported' if an
 * explicitly chosen storage cannot hold the state.
 */
export async function stateStorage(
  services: GuestServices,
  properties: ConfigProperties,
  wanted?: string,
): Promise<string> {
  const named = wanted ?? properties.vmstatestorage;
  if (named !== undefined) {
    const problem = await stateStorageProblem(services, named);
    if (problem) throw problem;
    return named;
  }
  const candidates: { storage: string; shared: boolean }[] = [];
  for (const storage of new Set([...diskStorages(properties), 'local'])) {
    if (await stateStorageProblem(services, storage)) continue;
    const { capabilities } = await services.storage.driver(storage);
    candidates.push({ storage, shared: capabilities.shared });
  }
  const best = candidates.find((candidate) => candidate.shared) ?? candidates[0];
  if (best) return best.storage;
  throw new RyokanError(
    'unsupported',
    msg`[qemu.noStateStorage] no storage of this VM can hold its state. Set 'vmstatestorage' to a storage with the content type 'images'`,
  );
}

function diskStorages(properties: ConfigProperties): string[] {
  const drives = qemuVolumeKeys.flatMap((key) => {
    const text = properties[key];
    return text === undefined ? [] : [parseDrive(key, text)];
  });
  return drives
    .filter((drive) => refersToVolume(drive) && !isCdrom(drive))
    .map((drive) => parseVolumeId(drive.file).storage);
}

/** Returns the reason why a storage cannot hold a saved state, which needs a raw volume with a local path. */
async function stateStorageProblem(services: GuestServices, storage: string): Promise<Error | undefined> {
  try {
    services.storage.assertContentAllowed(storage, 'images');
    const { capabilities } = await services.storage.driver(storage);
    if (capabilities.localPath && capabilities.imageFormats.includes('raw')) return undefined;
    return new RyokanError(
      'unsupported',
      msg`[qemu.unfitStateStorage] storage '${storage}' does not support VM states. Select another storage`,
    );
  } catch (error) {
    return error as Error;
  }
}

export interface StateVolumeRequest {
  /** Becomes part of the volume name. Either the snapshot name or a string such as `suspend-2026-01-31`. */
  readonly purpose: string;
  readonly storage: string;
  readonly onPlaced: (volid: string) => void;
}

/** Creates the state volume and returns its ID. */
export async function createStateVolume(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
  { purpose, storage, onPlaced }: StateVolumeRequest,
  context: Pick<ChangeContext, 'log' | 'undo'>,
): Promise<string> {
  const driver = await services.storage.driver(storage);
  const size = stateBytes(vmMemoryMib(requireQemuConfig(properties, vmid)));
  await assertStorageFreeSpace(services, storage, 'the memory', size);
  const onStaged = (path: string) => context.undo(stagedFileUndo, { path });
  const allocate = (name: string) =>
    services.storage.allocate(storage, {
      vmid,
      format: 'raw',
      size,
      onStaged,
      onPlaced,
      name: volumeName(driver, vmid, `state-${name}`, 'raw'),
    });
  const volid = await allocateWithUniqueName(purpose, allocate);
  context.log(msg`[qemu.memoryVolumeCreated] created volume '${volid}' for the memory`);
  return volid;
}

/**
 * Allocates the volume, adding a numeric suffix if the name is taken. The name can be taken if an earlier
 * state volume could not be removed on resume.
 */
async function allocateWithUniqueName(
  name: string,
  allocate: (name: string) => Promise<string>,
): Promise<string> {
  for (let number = 1; ; number++) {
    try {
      return await allocate(number === 1 ? name : `${name}-${number}`);
    } catch (error) {
      const taken = error instanceof RyokanError && error.code === 'exists';
      if (!taken || number === maxNameAttempts) throw error;
    }
  }
}

/** Removes a state volume. Does nothing if it does not exist. */
export async function removeState(
  services: GuestServices,
  volid: string,
  context: Pick<ChangeContext, 'log' | 'warn'>,
): Promise<void> {
  // After `restore-node`, the original node must not load this memory over disks that have changed since.
  await new InheritedVolumes(services.paths).forget(volid);
  if (await removeGuestVolume(services, volid, context))
    context.log(msg`[qemu.memoryVolumeRemoved] removed volume '${volid}' with the memory`);
}
