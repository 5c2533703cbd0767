/** Builds a cloud-init image and writes it to its volume. */

import { randomBytes } from 'node:crypto';
import { chmod, chown, mkdir, rm, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ImageFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import { imageOptions } from '../../../storage/images/qemu-img.ts';
import { stagingPrefix } from '../../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import { deadline } from '../../../util/deadline.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import type { CloudInitContent } from './content.ts';

/** Timeout for each run of xorriso and qemu-img. The image is small, but the storage may be slow. */
const commandTimeout = deadline(60_000, 'progress');

/**
 * Writes an ISO 9660 image of the files to the volume. The volume must not be open in any process. The write
 * runs as `user`, the account that VMs run as. That account may have modified the volume, so the volume's
 * content is untrusted.
 */
export async function writeImage(
  services: GuestServices,
  volid: string,
  content: CloudInitContent,
  user: { readonly uid: number; readonly gid: number },
  context: Pick<ChangeContext, 'undo'>,
): Promise<void> {
  const { size, format } = await services.storage.info(volid);
  const source = await services.storage.blockSource(volid);
  // The directory holds passwords and keys. Its name is random, and other users can traverse the run
  // directory but not list it.
  const folder = join(services.paths.run, `${stagingPrefix}${randomBytes(16).toString('hex')}`);
  context.undo(stagedFileUndo, { path: folder });
  try {
    const iso = await makeIso(folder, content, size);
    await chown(iso, 0, user.gid);
    await chmod(iso, 0o440);
    await chmod(folder, 0o711);
    const target = imageOptions({ source, format: format as ImageFormat });
    await run(
      'qemu-img',
      // With a writeback cache, qemu-img would ignore a failure of the final flush.
      ['convert', '-n', '-t', 'writethrough', '-f', 'raw', '--target-image-opts', iso, target],
      { ...user, timeout: commandTimeout },
    );
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[qemu.cloudInitNotWritten] failed to write the cloud-init image '${volid}': ${textOf(cause)}`,
      { cause, context: { volid } },
    );
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Creates the ISO file and pads it with zeros to `size` bytes, so that no data from a previous image remains
 * in the volume.
 */
async function makeIso(folder: string, content: CloudInitContent, size: number): Promise<string> {
  const root = join(folder, 'root');
  await mkdir(root, { recursive: true, mode: 0o700 });
  for (const [name, text] of Object.entries(content.files)) {
    await mkdir(dirname(join(root, name)), { recursive: true });
    await writeFile(join(root, name), text);
  }
  const iso = join(folder, 'image.iso');
  await run(
    'xorriso',
    ['-as', 'mkisofs', '-quiet', '-iso-level', '3', '-J', '-R', '-V', content.label, '-o', iso, root],
    { timeout: commandTimeout },
  );
  await truncate(iso, size);
  return iso;
}
