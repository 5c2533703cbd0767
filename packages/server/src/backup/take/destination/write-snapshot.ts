/** Writes the backup of a guest to a deduplicating datastore. */
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { currentIdentity, isSameGuest } from '../../../guests/core/identity.ts';
import { reuseFreedMemory } from '../../../host/native/allocator.ts';
import { withDiskPriority } from '../../../host/process/ionice.ts';
import type { Datastore, NewBackupRequest } from '../../../storage/datastore/datastore.ts';
import { checkAfterLoss } from '../../../storage/datastore/integrity/report.ts';
import { isServerFull } from '../../../storage/datastore/pbs/api.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { beginSnapshot } from '../../core/new-backup.ts';
import { storageFull } from '../../core/space/target-space.ts';
import type { WriteRequest } from '../../core/strategy.ts';
import { readBackupIdentity } from '../../keep/backup-identity.ts';
import { backupStrategies } from '../../strategies.ts';

/** Returns the volume ID of the backup. */
export async function writeSnapshot(
  services: GuestServices,
  storage: string,
  datastore: Datastore,
  { fallbackKey, ...request }: WriteRequest & Pick<NewBackupRequest, 'fallbackKey'>,
  task: TaskContext,
): Promise<string> {
  const { vmid, driver } = request.guest;
  const time = Math.floor(request.begin.getTime() / 1000);
  const { writer } = backupStrategies[driver.type];
  const present = currentIdentity(services.store, vmid);
  const isOwn = async (name: string) => {
    const saved = await readBackupIdentity(
      services.storage,
      formatVolumeId(storage, `backup/${name}`),
      task.signal,
    );
    return !!saved && !!present && isSameGuest(saved, present) && saved.rtime === present.rtime;
  };
  await reuseFreedMemory();
  const backup = await beginSnapshot(
    services,
    storage,
    datastore,
    { type: writer.datastoreType, vmid, time, isOwn, fallbackKey, job: request.settings.policyJob },
    task,
  );
  try {
    task.log(
      msg`[backup.snapshotStarts] creating deduplicated backup '${backup.name}' in '${datastore.place}'`,
    );
    await withDiskPriority(request.settings.ionice, { children: writer.readsInChildProcesses }, () =>
      writer.writeDeduplicated(services, request, { storage, datastore, backup }, task),
    );
  } catch (error) {
    // A directory reports its own lack of space. Any other ENOSPC is about the temporary files of the backup.
    throw isServerFull(error) ? storageFull(storage, error) : error;
  } finally {
    backup.close();
  }
  await checkAfterLoss(services.storage, storage, backup, task);
  return formatVolumeId(storage, `backup/${backup.name}`);
}
