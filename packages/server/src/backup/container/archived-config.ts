/** Prepares the config and the firewall rules of a container for its backup. */

import { chown, mkdir, readdir, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isArchived } from '@ryokan/api/schema/traits/lookup.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import type { VolumeOwner } from '../../guests/lxc/volumes/volumes.ts';
import { rootOwner } from '../../host/process/user-namespace.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type BackupOrigin, withOrigin } from '../core/origin.ts';
import { includedByDefault } from './backed-up-volumes.ts';
import { containerConfigText, withAddedFlagsRecord, withBackupFlag } from './portable-config.ts';

/** Directory inside the archive that contains the config. */
export const configFolder = 'etc/vzdump';

/** Returns the config as it is stored in a backup, plus the firewall rules if there are any. */
export function containerDocuments(
  services: GuestServices,
  vmid: number,
  omitted: readonly string[] = [],
  origin?: BackupOrigin,
): { readonly name: 'pct.conf' | 'pct.fw'; readonly text: string }[] {
  const { properties } = loadLocalGuest(services, 'lxc', vmid).config;
  const kept = Object.entries(properties).filter(([key]) => isArchived('lxc', key));
  const added = includedByDefault(properties).flatMap(({ key }) => (omitted.includes(key) ? [] : key));
  const saved = withBackupFlag(Object.fromEntries(kept), added, true);
  const text = withAddedFlagsRecord(containerConfigText(saved), added);
  const firewall = services.store.get(guestFirewall(vmid))?.text;
  return [
    { name: 'pct.conf', text: withOrigin(text, 'lxc', origin) },
    ...(firewall === undefined ? [] : [{ name: 'pct.fw' as const, text: firewall }]),
  ];
}

/** Writes the config files to a staging directory in the layout of the archive and returns its path. */
export async function writeConfig(
  { services, vmid, ids }: VolumeOwner,
  task: TaskContext,
  omitted?: readonly string[],
  origin?: BackupOrigin,
): Promise<string> {
  const folder = stagingPath(services.paths.run);
  task.undo(stagedFileUndo, { path: folder });
  await mkdir(join(folder, configFolder), { recursive: true, mode: 0o755 });
  for (const { name, text } of containerDocuments(services, vmid, omitted, origin))
    await writeFile(join(folder, configFolder, name), text, { mode: 0o644 });
  await chownToContainerRoot(folder, ids);
  return folder;
}

/**
 * Makes the container's root user the owner of the directory, so that the user can read it in the sandbox.
 */
export async function chownToContainerRoot(folder: string, ids: VolumeOwner['ids']): Promise<void> {
  const { uid, gid } = rootOwner(ids) ?? { uid: 0, gid: 0 };
  const entries = ['', ...(await readdir(folder, { recursive: true }))];
  for (const name of entries.reverse()) {
    await chown(join(folder, name), uid, gid);
    // Fixed timestamps keep these bytes identical across backups, so they are deduplicated.
    await utimes(join(folder, name), 0, 0);
  }
}
