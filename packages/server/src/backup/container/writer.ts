/** Writes the backup of a container. */

import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { ContainerVolume } from '../../guests/lxc/volumes/task-mount.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import type { BackupSettings } from '../core/options.ts';
import type { BackupWriter, WriteRequest } from '../core/strategy.ts';
import { targetFolder } from '../core/target-folder.ts';
import { archiveContainer } from './archive-container.ts';
import type { ArchiveContainerOptions } from './archive-options.ts';
import { hostMountsIn, includedByDefault, volumesToBackUp } from './backed-up-volumes.ts';
import { standardExcludes } from './excludes.ts';
import { canSnapshot } from './read-volumes.ts';
import { storeContainer } from './store-container.ts';

const asDisk = ({ key, value }: ContainerVolume) => ({ key, volid: value.volume });

export const containerWriter: BackupWriter = {
  archiveExtension: 'tar',
  datastoreType: 'ct',
  readsInChildProcesses: true,

  coverage(properties) {
    const { included, excluded } = volumesToBackUp(properties);
    const hostMounts = hostMountsIn(properties);
    return {
      included: included.map(asDisk),
      excluded: [...excluded, ...hostMounts.filter(({ value }) => value.backup)].map(asDisk),
      optional: includedByDefault(properties).map(asDisk),
      hostPaths: hostMounts.filter(({ value }) => !value.backup).map(asDisk),
    };
  },

  supportsSnapshotMode: (services, properties, settings, asTree) =>
    canSnapshot(services, properties, { exclude: patternsOf(settings, properties), asTree }, { log() {} }),

  writeArchive: async (services, request, output, task) =>
    archiveContainer(services, request.guest.vmid, output, await archiveOptions(services, request), task),

  async writeDeduplicated(services, request, { datastore, backup }, task) {
    const options = await archiveOptions(services, request);
    const { lastName } = backup;
    const last =
      request.settings.findsChanges && lastName !== undefined
        ? await datastore.open(lastName).catch(() => undefined)
        : undefined;
    try {
      await storeContainer(services, backup, { ...options, last }, task);
    } finally {
      last?.close();
    }
    await backup.finish();
  },
};

export function patternsOf(
  { exclude, usesStandardExcludes }: Pick<BackupSettings, 'exclude' | 'usesStandardExcludes'>,
  properties: ConfigProperties,
): readonly string[] {
  const mountPaths = volumesToBackUp(properties).included.flatMap(
    ({ key, value }) => (key !== 'rootfs' && value.mp) || [],
  );
  return usesStandardExcludes ? [...standardExcludes(mountPaths), ...exclude] : exclude;
}

async function archiveOptions(
  { storage }: GuestServices,
  { guest, settings, hooks, omitted, onVolumeExcluded }: WriteRequest,
): Promise<ArchiveContainerOptions> {
  const { mode, rate, tmpdir } = settings;
  return {
    mode,
    origin: settings.origin,
    limit: new RateLimit(rate),
    exclude: patternsOf(settings, guest.config.properties),
    targetFolder: await targetFolder(storage, settings.destination),
    scratch: tmpdir,
    hooks,
    omitted,
    onVolumeExcluded,
  };
}
