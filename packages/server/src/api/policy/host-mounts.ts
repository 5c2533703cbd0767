/** Only root@pam may mount the node's directories and devices in a container, also by way of a rollback. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import { sectionOf } from '../../guests/core/snapshots/section.ts';

/** Throws 'forbidden' if the rollback would bring back a mount that has since been removed or changed. */
export function authorizeRestoredMounts(
  user: string,
  { snapshots }: GuestDriver,
  file: GuestConfigFile,
  snapshot: string,
): void {
  if (user === 'root@pam') return;
  const section = sectionOf(file, snapshot);
  for (const [key, path] of Object.entries(snapshots.excludedPaths?.(section) ?? {}))
    if (section[key] !== file.properties[key])
      throw new RyokanError(
        'forbidden',
        msg`[snapshot.restoresHostMount] only root@pam can roll back to '${snapshot}', because it mounts '${path}' of the node as ${key}, which has been removed or changed since`,
      );
}
