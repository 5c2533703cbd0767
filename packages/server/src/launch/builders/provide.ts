/** Provides the files of the built-in images to a launch, and builds them with progress if necessary. */
import { copyFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { run } from '../../host/process/exec.ts';
import { newStagingPath } from '../../storage/sources/uploads/incoming.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { BuildContext } from './build-context.ts';
import { type BuiltImage, builtAt, findBuild, rebuild } from './built-images.ts';
import { dockerContainerImage, dockerVmImage } from './docker.ts';
import { tinyFileNames, tinyRecipe } from './tiny.ts';
import { tinyImage } from './tiny-store.ts';

/** File name of the container template on a storage. */
export const tinyArchiveName = `tiny_${tinyRecipe}_amd64.tar.zst`;

export const taskBuildContext = ({ store }: GuestServices, task: TaskContext): BuildContext => ({
  signal: task.signal,
  proxy: datacenterOption(store, 'http_proxy'),
  progress: (fraction, text) => task.progress(fraction, text),
  onStaged: (path) => task.undo(stagedFileUndo, { path }),
  log: (line) => task.log(line.slice(0, 500)),
  step(fraction, text) {
    task.log(text);
    task.progress(fraction, text);
  },
});

/** The name has the time of the build, so that a newer one gets a file of its own. */
export function dockerArchiveName(): string {
  const folder = findBuild(dockerContainerImage);
  const time = folder && builtAt(dockerContainerImage, folder).toISOString().replace(/\D/g, '').slice(0, 12);
  return `${stackImage}_${time ?? 'new'}_amd64.tar.zst`;
}

/** Returns the disk image of a built-in entry of the catalog. */
export const builtInDiskImage = (id: string): BuiltImage => (id === stackImage ? dockerVmImage : tinyImage);

async function folderOf(services: GuestServices, image: BuiltImage, refresh: boolean, task: TaskContext) {
  const found = refresh ? undefined : findBuild(image);
  if (found) return found;
  const name = image === tinyImage ? image.name : stackImage;
  task.log(msg`[imageBuild.builtIn] building the image ${name} from the apt mirror`);
  return rebuild(image, taskBuildContext(services, task));
}

export const tinyFolder = (services: GuestServices, task: TaskContext): Promise<string> =>
  folderOf(services, tinyImage, false, task);

/** Returns the path and SHA-256 of the disk. The caller must not change or delete the file. */
export async function builtInDisk(services: GuestServices, id: string, refresh: boolean, task: TaskContext) {
  const image = builtInDiskImage(id);
  const path = join(await folderOf(services, image, refresh, task), image.files[0]);
  return { path, digest: await sha256Of(path, task.signal) };
}

export const sha256Of = async (path: string, signal: AbortSignal): Promise<string> =>
  (await run('sha256sum', ['--zero', path], { signal })).stdout.slice(0, 64);

/** Copies the container template to the storage, unless it is there. The caller must hold the download lock. */
export const storeTinyArchive = (services: GuestServices, storage: string, task: TaskContext) =>
  storeArchive(services, storage, tinyArchiveName, task, async () =>
    join(await tinyFolder(services, task), tinyFileNames.archive),
  );

/** Like `storeTinyArchive`. Returns the volume ID. */
export async function storeDockerArchive(
  services: GuestServices,
  storage: string,
  refresh: boolean,
  task: TaskContext,
) {
  const folder = await folderOf(services, dockerContainerImage, refresh, task);
  return storeArchive(services, storage, dockerArchiveName(), task, async () =>
    join(folder, dockerContainerImage.files[0]),
  );
}

async function storeArchive(
  services: GuestServices,
  storage: string,
  name: string,
  task: TaskContext,
  provide: () => Promise<string>,
): Promise<string> {
  const volid = formatVolumeId(storage, `vztmpl/${name}`);
  const stored = await services.storage.list(storage, { content: 'vztmpl' });
  if (stored.some((volume) => volume.volid === volid)) return volid;
  const source = await provide();
  const path = await newStagingPath(services.storage, services.paths, { storage, content: 'vztmpl' });
  task.undo(stagedFileUndo, { path });
  await copyFile(source, path);
  await services.storage.adopt(storage, 'vztmpl', name, path, task);
  await rm(path, { force: true });
  return volid;
}
