/** Restores the config from a backup into an existing guest. */

import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { assertNoUnfinishedRestore } from '../../guests/core/config/unfinished-restore.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { withIdentityOf } from '../../guests/core/identity.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type BackupSource, noConfig } from '../core/source.ts';
import { strategyFor } from '../strategies.ts';
import { withOwnIdentifiers } from './copy-identity.ts';
import { assertReplaceable } from './preflight.ts';

/** Restores the config and leaves the disks unchanged. The guest must be stopped. */
export async function restoreConfig(
  services: GuestServices,
  { vmid, node, driver, config }: LockedGuest,
  source: BackupSource,
  task: TaskContext,
): Promise<void> {
  assertReplaceable(services, driver.type, vmid, { type: driver.type, node });
  assertNoUnfinishedRestore(config.properties, driver.label);
  const { restorer, files } = strategyFor(source);
  // The checksum of a container archive is at its end, and only a listing reads that far.
  if (typeof source === 'string')
    await files.list(services.paths.run, { backup: source, place: '', signal: task.signal });
  const text = await restorer.readConfig(source, task.signal);
  if (text === undefined) throw noConfig();
  const backup = withOwnIdentifiers(services.store, vmid, restorer.parseConfig(text), task);
  // These options describe the disks too: the owner of their files, whether they are base volumes, and their snapshot.
  const isDisk = (key: string) =>
    driver.config.isVolumeKey(key) ||
    [...driver.config.unusedKeys, 'unprivileged', 'template', 'parent'].includes(key);
  const only = (properties: ConfigProperties, disks: boolean) =>
    Object.fromEntries(Object.entries(properties).filter(([key]) => isDisk(key) === disks));
  await updateGuestConfigFile(services, vmid, task.user, (file) => ({
    ...file,
    properties: withIdentityOf(
      file.properties,
      withIdmapOf(file.properties, { ...only(backup, false), ...only(file.properties, true) }),
    ),
    pending: { ...file.pending, properties: only(file.pending.properties, true), delete: {} },
  }));
  task.log(
    msg`[backup.configRestored] ${driver.label} ${vmid} has the configuration of its backup. Its drives, mount points and firewall rules are unchanged`,
  );
}

/** Raw `lxc.idmap` lines decide who owns the files on the disks, and whether the container is privileged. */
function withIdmapOf(current: ConfigProperties, { lxc, ...properties }: ConfigProperties): ConfigProperties {
  const isIdmap = (line: string) => /^lxc\.idmap\b/i.test(line);
  const lines = [
    ...(lxc?.split('\n') ?? []).filter((line) => !isIdmap(line)),
    ...(current.lxc?.split('\n') ?? []).filter(isIdmap),
  ];
  return lines.length === 0 ? properties : { ...properties, lxc: lines.join('\n') };
}
