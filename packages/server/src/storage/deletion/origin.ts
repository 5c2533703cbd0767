/** Answers where a volume came from, from the marks that this node and the cluster keep. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { InheritedVolumes } from './inherited-volumes.ts';
import { StagedVolumes } from './staged-volumes.ts';
import { createdVolumes, rescannedVolumes } from './volume-marks.ts';

interface OriginRecords {
  readonly paths: { readonly root: string };
  readonly store: ConfigStore;
}

/** A volume without any mark is of unknown origin. Marks do not exclude each other. */
export interface VolumeOrigin {
  /** This node has allocated the volume on a storage that other hosts may use. */
  readonly isCreatedHere: boolean;
  /** This node knows the volume only from the config that `restore-node` has brought. */
  readonly isInherited: boolean;
  /** A rescan has added the shared volume to a guest, only because its name has the VMID. */
  readonly isRescanned: boolean;
  /** ID of the replication job whose changes the volume holds. */
  readonly stagedFor: string | undefined;
}

export const originOf = ({ paths, store }: OriginRecords, volid: string): VolumeOrigin => ({
  isCreatedHere: createdVolumes(paths).has(volid),
  isInherited: new InheritedVolumes(paths).has(volid),
  isRescanned: rescannedVolumes(store).has(volid),
  stagedFor: new StagedVolumes(paths).jobOf(volid),
});

export function assertNotStaged(records: OriginRecords, volid: string): void {
  const job = originOf(records, volid).stagedFor;
  if (job !== undefined)
    throw new RyokanError(
      'state',
      msg`[replication.stagedVolume] volume '${volid}' holds changes for the replica of job '${job}'. It is removed when the job has run or is deleted`,
    );
}

/** Call this after a removal, so that a later volume with the same name does not take over the marks. */
export async function forgetOrigin({ paths, store }: OriginRecords, volid: string): Promise<void> {
  for (const marks of [createdVolumes(paths), rescannedVolumes(store), new InheritedVolumes(paths)])
    await marks.forget(volid);
}

/** A renamed volume stays inherited, and its former name no longer counts as created here. */
export async function noteRenamedOrigin({ paths }: OriginRecords, from: string, to: string): Promise<void> {
  const inherited = new InheritedVolumes(paths);
  if (inherited.has(from)) await inherited.add(to);
  await createdVolumes(paths).forget(from);
}
