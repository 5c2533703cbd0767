/** The task that builds a cloud image from the apt mirror, and keeps it like a downloaded one. */

import { mkdir, rm, statfs } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { imageBuild } from '@ryokan/api/methods/guests/image-build.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { makeRoomIn, trashBytesIn } from '../../backup/core/space/shared-file-system.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { authorizeAllocateSpace } from '../../guests/core/permissions.ts';
import { ownStagingPath } from '../../storage/sources/uploads/staging.ts';
import { buildDebianCloudImage, scratchBytes } from '../builders/debian-cloud.ts';
import { sha256Of, taskBuildContext } from '../builders/provide.ts';
import { requireStorage } from '../plan.ts';
import type { LaunchTask } from '../steps.ts';
import { cacheImage, withDownloadLock } from './cache.ts';
import { cloudImage } from './catalog.ts';

type BuildRequest = ParamsOf<typeof imageBuild>;

/** Throws if the build cannot succeed. It changes nothing. */
export async function planImageBuild(services: GuestServices, caller: Caller, request: BuildRequest) {
  const storage = request.storage ?? (await requireStorage(services, caller, 'images'));
  services.storage.assertContentAllowed(storage, 'images');
  authorizeAllocateSpace(caller, storage);
  const image = cloudImage(services.store, request.image);
  if (!image || image.disable)
    throw new ParameterError({
      image: msg`[imageBuild.disabled] '${request.image}' is disabled in the catalog. Enable it with 'ryokan image set ${request.image} --disable 0'`,
    });
  const folder = services.paths.run;
  const { bavail, bsize } = await statfs(folder);
  const free = bavail * bsize + (await trashBytesIn(services, folder));
  if (free < scratchBytes)
    throw new RyokanError(
      'state',
      msg`[imageBuild.noSpace] the build needs ${readableSize(scratchBytes)} in ${folder}, but only ${readableSize(free)} are free. Free some space, and repeat the action`,
    );
  return { image, storage };
}

export function buildImage(
  services: GuestServices,
  caller: Caller,
  request: BuildRequest,
  task: LaunchTask,
): Promise<void> {
  // A launch of this image waits for the build instead of starting a download.
  return withDownloadLock(services, request.image, task, async () => {
    const { image, storage } = await planImageBuild(services, caller, request);
    await makeRoomIn(services, services.paths.run, scratchBytes);
    const work = ownStagingPath(services.paths.run);
    // The tree has setuid programs, so other users must not reach it.
    await mkdir(work, { mode: 0o700 });
    try {
      const path = await buildDebianCloudImage(work, taskBuildContext(services, task));
      const digest = await sha256Of(path, task.signal);
      await cacheImage(services, image, { storage, path, digest, built: true }, task);
    } finally {
      await rm(work, { recursive: true, force: true });
    }
    task.log(msg`[imageBuild.done] launch it with 'ryokan launch ${image.id} NAME'`);
  });
}
