/** The sandbox has no capabilities, so it cannot read another user's private file. Root launches a copy of it. */

import { chmod, mkdir, rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { makeRoomIn } from '../../backup/core/space/shared-file-system.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { run } from '../../host/process/exec.ts';
import { isReadableInSandbox } from '../../host/process/sandbox.ts';
import { usableBytes } from '../../storage/sources/uploads/sparse-output.ts';
import { ownStagingPath } from '../../storage/sources/uploads/staging.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { Source } from '../types.ts';

export async function withReadableSource(
  services: GuestServices,
  source: Source,
  task: TaskContext,
  work: (source: Source) => Promise<void>,
): Promise<void> {
  if (
    source.kind !== 'file' ||
    !source.location.startsWith('/') ||
    (await isReadableInSandbox(source.location))
  )
    return work(source);
  const { location } = source;
  const { paths } = services;
  const bytes = (await stat(location)).blocks * 512;
  await makeRoomIn(services, paths.root, bytes);
  if (bytes > (await usableBytes(paths.root)))
    throw new RyokanError(
      'no-space',
      msg`[launch.noSpaceForCopy] only its owner can read '${location}', and ${paths.root} has no space for a copy. Change the owner of the file to root`,
    );
  const folder = ownStagingPath(join(paths.root, 'downloads'));
  await mkdir(folder, { recursive: true, mode: 0o700 });
  try {
    const copy = join(folder, basename(location));
    const note = msg`[launch.copyingPrivate] copying '${location}' (${readableSize(bytes)}), which only its owner can read`;
    task.log(note);
    task.progress(0, note);
    await run('cp', ['--reflink=auto', '--', location, copy], {
      signal: task.signal,
      waitForExitOnAbort: true,
    });
    await chmod(copy, 0o600);
    await work({ ...source, location: copy });
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
