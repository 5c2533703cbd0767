/** The administrator's decisions that assign a folder storage to a file system on this node. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { storageTypeInfo } from '@ryokan/api/schema/storage-types.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { ignoreNoSpace } from '../../../host/files.ts';
import { isForNode, isOn } from '../config/storage-config.ts';
import type { StorageConfig } from '../driver.ts';
import { driverHost, type HostContext } from '../driver-host.ts';
import type { StorageManager } from '../manager.ts';
import { contentFoldersOf } from '../registry.ts';
import { findUnmountedPoint } from './declared-mounts.ts';
import { removeRecord } from './file-system-record.ts';
import { requiredMountPoint } from './mount-point.ts';
import { OwnFileSystem } from './own-file-system.ts';

interface Services extends Omit<HostContext, 'node'> {
  readonly storage: StorageManager;
  readonly settings: { readonly node: string };
}

const isFolderStorage = ({ type }: StorageConfig): boolean =>
  storageTypeInfo(type)?.options.includes('is_mountpoint') === true;

const requiresMount = ({ properties }: StorageConfig): boolean =>
  requiredMountPoint(properties.path, properties.is_mountpoint) !== undefined;

async function acceptPresent(context: HostContext, config: StorageConfig): Promise<void> {
  const [root, folder] = [config.properties.path, contentFoldersOf(config)];
  if (!root || !folder) return;
  await new OwnFileSystem(config, { root, folder }, driverHost(context, config.storage)).acceptPresent();
}

export function assertFolderStorage(config: StorageConfig): void {
  if (isFolderStorage(config)) return;
  throw new RyokanError(
    'unsupported',
    msg`[storage.notFolder] storage '${config.storage}' is not of type dir or btrfs, so it has no disk to accept`,
  );
}

/** Makes the storage use the file system that is now at its path. A disabled storage does so when it is enabled. */
export async function acceptDisk(
  { storage: manager, store, paths, settings }: Services,
  storage: string,
): Promise<void> {
  const config = manager.config(storage);
  assertFolderStorage(config);
  await acceptPresent({ store, paths, node: settings.node }, config);
  if (!isOn(config.properties.disable)) await (await manager.driver(storage)).activate();
}

/** A new storage starts on the file system at its path, unless another one is known to belong there. */
export async function prepareNewFolder(context: HostContext, config: StorageConfig): Promise<void> {
  if (!isFolderStorage(config)) return;
  const { is_mountpoint: option, disable } = config.properties;
  // The record of a removed storage with this name and path stays in force until the storage is first used.
  if (isOn(disable) || !isForNode(config, context.node)) return;
  if (option === undefined) await assertNoMountAbsent(context, config);
  if (skipInDryRun(`records the file system of '${config.storage}'`)) return;
  const { stateFolder } = driverHost(context, config.storage);
  if (stateFolder !== undefined) await removeRecord(stateFolder);
  await acceptPresent(context, config).catch(ignoreNoSpace);
}

async function assertNoMountAbsent({ paths }: HostContext, config: StorageConfig): Promise<void> {
  const folderOf = contentFoldersOf(config);
  for (const folder of [config.properties.path, folderOf?.('images'), folderOf?.('backup')]) {
    const point = folder && (await findUnmountedPoint(folder, paths.root));
    if (point)
      throw new RyokanError(
        'state',
        msg`[storage.declaredMountAbsent] ${point} is a known mount point, but nothing is mounted there. Mount the disk first. To use the folder without it, add '--is_mountpoint no'`,
      );
  }
}

/** Turning `is_mountpoint` off moves the storage to the file system that is at its path on this node. */
export async function followMountOption(
  context: HostContext,
  before: StorageConfig,
  after: StorageConfig,
): Promise<void> {
  const isChanged = before.properties.is_mountpoint !== after.properties.is_mountpoint;
  if (!isFolderStorage(after) || !isChanged || requiresMount(after)) return;
  if (!skipInDryRun(`records the file system of '${after.storage}'`)) await acceptPresent(context, after);
}
