/** Starts a deduplicated backup, for a backup run or a copy. */
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { isNoSpace } from '../../host/files.ts';
import type { Datastore, NewBackup, NewBackupRequest } from '../../storage/datastore/datastore.ts';
import { FailedVerifications } from '../../storage/datastore/failed-verifications.ts';
import { FolderDatastore } from '../../storage/datastore/folder-datastore.ts';
import { isServerFull } from '../../storage/datastore/pbs/api.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { storageFull, TargetSpace } from './space/target-space.ts';

/** Undo step that removes an incomplete backup from a storage's datastore. Arguments: `{ storage, name }`. */
export const snapshotUndo = 'backup.snapshot';

/** Starts a backup or a copy in the datastore of `storage`, and registers its undo. */
export function beginSnapshot(
  services: GuestServices,
  storage: string,
  datastore: Datastore,
  { job, ...request }: NewBackupRequest & { readonly job?: string | undefined },
  task: TaskContext,
): Promise<NewBackup> {
  const { store, settings, storage: storages } = services;
  const failed = new FailedVerifications({ store, node: settings.node }, storages.config(storage));
  const damaged = failed.sourcesOfDamage().map((name) => name.slice('backup/'.length));
  const space =
    datastore instanceof FolderDatastore
      ? new TargetSpace(services, storage, datastore.place, job)
      : undefined;
  const onWait = () =>
    task.log(
      msg`[backup.waitsForOtherSite] waiting for another node or cluster that has locked storage '${storage}'`,
    );
  const options = { damaged, guard: space?.guard, signal: task.signal, onWait };
  return datastore
    .begin({ ...request, ...options }, (name) => task.undo(snapshotUndo, { storage, name }))
    .catch((error: unknown) => {
      // With a bucket or a server, ENOSPC is about a file on this node.
      throw isServerFull(error) || (space && isNoSpace(error)) ? storageFull(storage, error) : error;
    });
}
