/** Writes the backup of a container. */

import type { ContainerVolume } from '../../guests/lxc/volumes/task-mount.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import type { BackupWriter, WriteRequest } from '../strategy.ts';
import { archiveContainer } from './archive-container.ts';
import type { ArchiveContainerOptions } from './archive-options.ts';
import { hostMountsIn, volumesInBackup } from './backed-up-volumes.ts';
import { standardExcludes } from './excludes.ts';
import { canSnapshot } from './read-volumes.ts';
import { storeContainer } from './store-container.ts';

export const containerWriter: BackupWriter = {
  archiveExtension: 'tar',
  datastoreType: 'ct',
  readsInChildProcesses: true,

  coverage(properties) {
    const { included, excluded } = volumesInBackup(properties);
    const asDisk = ({ key, value }: ContainerVolume) => ({ key, volid: value.volume });
    const skipped = hostMountsIn(properties).filter(({ value }) => value.backup);
    return { included: included.map(asDisk), excluded: [...excluded, ...skipped].map(asDisk) };
  },

  supportsSnapshotMode: (services, properties) => canSnapshot(services, properties, { log() {} }),

  writeArchive: (services, request, output, task) =>
    archiveContainer(services, request.guest.vmid, output, archiveOptions(request), task),

  async writeDeduplicated(services, request, { datastore, backup }, task) {
    const options = archiveOptions(request);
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

function archiveOptions({ settings, hooks, onVolumeExcluded }: WriteRequest): ArchiveContainerOptions {
  const { mode, rate, exclude, usesStandardExcludes, tmpdir } = settings;
  return {
    mode,
    limit: new RateLimit(rate),
    exclude: usesStandardExcludes ? [...standardExcludes, ...exclude] : exclude,
    scratch: tmpdir,
    hooks,
    onVolumeExcluded,
  };
}
