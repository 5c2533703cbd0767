/**
 * Finds the backups on a Proxmox Backup Server that need a damaged chunk. All guests share the chunks, and the server
 * keeps a corrupt one even if it is uploaded again, so the age and the guest of a backup prove nothing.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { Volume } from '../../storage/core/manager.ts';
import { FailedVerifications } from '../../storage/datastore/failed-verifications.ts';
import { suspectChunkCheck } from '../../storage/datastore/verify.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withStoredBackup } from '../core/source.ts';
import type { PruneFilter } from './prune.ts';
import { findDamagedParts } from './verify.ts';

type Services = Pick<GuestServices, 'store' | 'storage' | 'settings'>;

const recordsOf = ({ store, settings, storage: storages }: Services, storage: string) =>
  new FailedVerifications({ store, node: settings.node }, storages.config(storage));

/** Reads nothing on a storage without damage. A preview has no task, and uses only the recorded chunks. */
export function knownDamage(services: Services, task?: TaskContext): PruneFilter['knownDamage'] {
  return async (storage, listed, signal) => {
    if (services.storage.config(storage).type !== 'pbs') return undefined;
    if (task && !(await examineFailures(services, storage, listed, task))) return async () => true;
    const isSuspect = recordsOf(services, storage).suspectChunks();
    if (!isSuspect) return undefined;
    const isDamaged = suspectChunkCheck(isSuspect, signal);
    return async (backup) => {
      if (!(await isDamaged(backup))) return false;
      task?.warn(
        msg`[backup.sharesDamage] Retention does not count the backup '${backup.name}' on storage '${storage}', because it is damaged. Verify the backups on the server, then back the guest up again`,
      );
      return true;
    };
  };
}

/**
 * Verifies each damaged backup once whose chunks are not recorded, because the server or an earlier release found
 * the damage. Returns false if the chunks remain unknown.
 */
async function examineFailures(
  services: Services,
  storage: string,
  listed: readonly Volume[],
  task: TaskContext,
): Promise<boolean> {
  const records = recordsOf(services, storage);
  const isPending = ({ name, verified, unreadable }: Volume) =>
    verified === 'failed' && !unreadable && !records.isExamined(name);
  const volumes = [...records.names()].every((name) => records.isExamined(name))
    ? listed
    : await services.storage.list(storage, { content: 'backup' });
  for (const { volid, name } of volumes.filter(isPending)) {
    try {
      const damaged = await findDamagedParts(services, volid, task, volid);
      if (damaged.length === 0) await records.noteChunks(name, []);
      if (!records.isExamined(name)) return false;
    } catch (error) {
      task.signal.throwIfAborted();
      task.warn(
        msg`[backup.damageUnknown] No backup is pruned, because others may share the damage of '${volid}', which could not be verified: ${textOf(error)}`,
      );
      return false;
    }
  }
  return true;
}

/** Returns true if a backup needs a chunk that was found damaged and still is. Reads nothing on a storage without damage. */
export async function needsDamagedChunk(
  services: Services,
  volid: string,
  signal: AbortSignal,
): Promise<boolean> {
  const isSuspect = recordsOf(services, parseVolumeId(volid).storage).suspectChunks();
  return (
    isSuspect !== undefined && withStoredBackup(services.storage, volid, suspectChunkCheck(isSuspect, signal))
  );
}

/** Throws if a new backup needs a damaged chunk. The verification that confirms it lists the backup as damaged. */
export async function assertNoInheritedDamage(
  services: Services,
  volid: string,
  task: TaskContext,
): Promise<void> {
  if (!(await needsDamagedChunk(services, volid, task.signal))) return;
  task.log(msg`[backup.verifiesAfterDamage] verifying the new backup, because an earlier one was damaged`);
  if ((await findDamagedParts(services, volid, task)).length > 0)
    throw new RyokanError(
      'failed',
      msg`[backup.inheritedDamage] the new backup '${volid}' is damaged too. If it is on a backup server, verify it there, which sets corrupt chunks aside. Then back the guest up again`,
    );
}
