/** Replaces an existing file with an uploaded one. */
import { chmod, chown, rename } from 'node:fs/promises';
import { dirname } from 'node:path';
import { type FileContent, formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { openForSync, syncFolder } from '../../../host/files.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { StorageManager } from '../../core/manager.ts';

/** `staged` must be complete and verified. The caller must have checked that the user may remove the old file. */
export async function replaceFile(
  manager: StorageManager,
  { storage, content, file }: { storage: string; content: FileContent; file: string },
  staged: string,
  task: TaskContext,
): Promise<void> {
  const volid = formatVolumeId(storage, `${content}/${file}`);
  const { localPath } = (await manager.driver(storage)).capabilities;
  const path = localPath ? await manager.path(volid) : undefined;
  if (path === undefined || dirname(path) !== dirname(staged)) {
    // The driver interface has no atomic replacement.
    await manager.remove(volid, 'requested');
    await manager.adopt(storage, content, file, staged, task);
    return;
  }
  // Disk images contain guest data and are private.
  await chmod(staged, content === 'import' ? 0o600 : 0o644);
  if (process.getuid?.() === 0) await chown(staged, 0, 0);
  const handle = await openForSync(staged);
  await handle.sync().finally(() => handle.close());
  await rename(staged, path);
  await syncFolder(dirname(path));
}
