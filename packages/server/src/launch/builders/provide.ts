/** Provides the files of the image `tiny` to a launch, and builds them with progress if necessary. */
import { copyFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { run } from '../../host/process/exec.ts';
import { newStagingPath } from '../../storage/sources/uploads/incoming.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { BuildContext } from './build-context.ts';
import { tinyFileNames, tinyRecipe } from './tiny.ts';
import { findTiny, rebuildTiny } from './tiny-store.ts';

/** File name of the container template on a storage. */
export const tinyArchiveName = `tiny_${tinyRecipe}_amd64.tar.zst`;

export const taskBuildContext = ({ store }: GuestServices, task: TaskContext): BuildContext => ({
  signal: task.signal,
  proxy: datacenterOption(store, 'http_proxy'),
  progress: (fraction, text) => task.progress(fraction, text),
  log: (line) => task.log(line.slice(0, 500)),
  step(fraction, text) {
    task.log(text);
    task.progress(fraction, text);
  },
});

function buildInTask(services: GuestServices, task: TaskContext): Promise<string> {
  task.log(msg`[imageBuild.tiny] building the image tiny from the apt mirror`);
  return rebuildTiny(taskBuildContext(services, task));
}

export const tinyFolder = async (services: GuestServices, task: TaskContext): Promise<string> =>
  findTiny() ?? buildInTask(services, task);

/** Returns the path and SHA-256 of the disk. The caller must not change or delete the file. */
export async function tinyDisk(services: GuestServices, refresh: boolean, task: TaskContext) {
  const folder = (refresh ? undefined : findTiny()) ?? (await buildInTask(services, task));
  const path = join(folder, tinyFileNames.disk);
  return { path, digest: await sha256Of(path, task.signal) };
}

export const sha256Of = async (path: string, signal: AbortSignal): Promise<string> =>
  (await run('sha256sum', ['--zero', path], { signal })).stdout.slice(0, 64);

/** Copies the container template to the storage, unless it is there. The caller must hold the download lock. */
export async function storeTinyArchive(services: GuestServices, storage: string, task: TaskContext) {
  const volid = formatVolumeId(storage, `vztmpl/${tinyArchiveName}`);
  const stored = await services.storage.list(storage, { content: 'vztmpl' });
  if (stored.some((volume) => volume.volid === volid)) return;
  const folder = await tinyFolder(services, task);
  const path = await newStagingPath(services.storage, services.paths, { storage, content: 'vztmpl' });
  task.undo(stagedFileUndo, { path });
  await copyFile(join(folder, tinyFileNames.archive), path);
  await services.storage.adopt(storage, 'vztmpl', tinyArchiveName, path, task);
  await rm(path, { force: true });
}
