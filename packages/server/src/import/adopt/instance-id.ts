/** Keeps the cloud-init instance ID of an adopted VM, which depends on the DNS settings of its old host. */
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { imageProperties } from '../../guests/qemu/cloud-init/changes.ts';
import { imageBytes } from '../../guests/qemu/cloud-init/drive.ts';
import { parseDrive } from '../../guests/qemu/drive-value.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { changedCloudInitKeys } from '../assistant/cloud-init.ts';
import { imageOpener } from '../inspect/inspect.ts';
import { findInstanceId, instanceDriveKey } from '../pve/cloud-init.ts';

/** Returns the ID on the VM's drive, unless its options have changed since. A drive that was never written has none. */
export async function adoptedInstanceId(
  { storage, paths }: GuestServices,
  file: GuestConfigFile,
  task: TaskContext,
): Promise<string | undefined> {
  const key = instanceDriveKey(file.properties);
  if (key === undefined || changedCloudInitKeys(imageProperties(file), file.properties).length > 0)
    return undefined;
  try {
    const name = parseDrive(key, file.properties[key] ?? '').file;
    const options = { name, run: paths.run, signal: task.signal, undo: task.undo.bind(task) };
    const open = imageOpener(key, await storage.imageSource(name), options);
    return findInstanceId(await open((disk) => disk.read(0, Math.min(disk.size, imageBytes))));
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg`[pveSource.instanceUnread] The instance ID cannot be read, so cloud-init may generate new SSH host keys. Cause: ${textOf(error)}`,
    );
    return undefined;
  }
}
