/** Fills an application's empty volumes from the directories of the image that they cover, as Docker does. */
import { lstatSync, mkdirSync, readdirSync, renameSync, rmdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { lxcMountKeys } from '@ryokan/api/schema/lxc-config.ts';
import { rootOwner } from '../../../host/process/user-namespace.ts';
import { copyTree } from '../../../storage/copy/files/tar/copy-tree.ts';
import { flushTree } from '../../../storage/copy/files/tree-place.ts';
import { stagePath } from '../host-input.ts';
import type { ContainerStart } from '../lifecycle/start-host.ts';
import type { ContainerTree } from '../setup/tree.ts';
import { parseVolume, volumeKind } from '../volumes/volume-value.ts';
import { keepAttributes } from '../volumes/volumes.ts';

/** The copy is renamed once it is complete, so that an interrupted start never leaves a part of the files. */
const [partialCopy, completeCopy] = ['.ryokan-seed.partial', '.ryokan-seed'];

/** Directories of the node are left alone, as are bind mounts in Docker. */
export async function seedVolumes(start: ContainerStart, image: ContainerTree): Promise<void> {
  for (const key of lxcMountKeys) {
    const text = start.config[key];
    const value = text === undefined ? undefined : parseVolume(key, text);
    if (!value?.mp || volumeKind(value) !== 'volume' || value.ro) continue;
    const volume = start.namespace.path(stagePath(key));
    // The initdb of PostgreSQL, among others, refuses a directory with lost+found.
    removeIfEmpty(join(volume, 'lost+found'));
    // The node's root cannot create files through an ID-mapped mount.
    if (value.idmap !== undefined) continue;
    if (readdirSync(volume).every((name) => name === partialCopy)) await seed(start, image, key, value.mp);
    moveIntoPlace(volume);
  }
}

function removeIfEmpty(folder: string): void {
  try {
    rmdirSync(folder);
  } catch {
    // It is missing, or holds recovered files.
  }
}

async function seed({ namespace, ids }: ContainerStart, image: ContainerTree, key: string, path: string) {
  const volume = namespace.path(stagePath(key));
  await rm(join(volume, partialCopy), { recursive: true, force: true });
  if (image.kind(path) !== 'folder') return;
  if (image.list(path).length === 0) {
    // A volume that was mounted while the image was unpacked already has the image's owner and mode.
    const { uid, mode } = lstatSync(volume);
    if (uid === rootOwner(ids)?.uid && (mode & 0o7777) === 0o755) await keepAttributes(image, path, volume);
    return;
  }
  // The tree is mounted only in the namespace, so this is its path there.
  const source = image.folderOnNode(path);
  const copy = join(stagePath(key), partialCopy);
  mkdirSync(namespace.path(copy));
  const options = { signal: new AbortController().signal, onProgress() {} };
  await copyTree({ namespace: namespace.pid, key, source, copy }, options);
  await flushTree({ namespace: namespace.pid, folder: copy });
  await keepAttributes(image, path, volume);
  renameSync(join(volume, partialCopy), join(volume, completeCopy));
}

function moveIntoPlace(volume: string): void {
  const copy = join(volume, completeCopy);
  // The container can create a symlink of this name.
  if (!lstatSync(copy, { throwIfNoEntry: false })?.isDirectory()) return;
  for (const name of readdirSync(copy, { encoding: 'buffer' }))
    renameSync(
      Buffer.concat([Buffer.from(`${copy}/`), name]),
      Buffer.concat([Buffer.from(`${volume}/`), name]),
    );
  rmdirSync(copy);
}
