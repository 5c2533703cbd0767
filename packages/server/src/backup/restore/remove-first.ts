/**
 * Makes space for a forced restore by removing the disks that it replaces. The config keeps naming them, like that of a
 * guest whose disks were lost, so the guest cannot start without them and a failed restore can simply be repeated.
 */
import { realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { newConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest } from '../../guests/core/guest-store.ts';
import { withoutForeignReferences } from '../../guests/core/owned-volumes.ts';
import { reserveReplacement } from '../../guests/core/quota/reserve.ts';
import { run } from '../../host/process/exec.ts';
import type { Volume } from '../../storage/core/manager.ts';
import { keptForOriginal, mayBelongToOriginal } from '../../storage/deletion/guest-volumes.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { restoreRecords, updateBackupState } from '../core/guest-state.ts';
import { classifyOldVolumes } from '../core/replaced-volumes.ts';
import type { PlannedVolume, RestoreOptions, RestorePlan } from '../core/strategy.ts';
import { backupStrategies } from '../strategies.ts';
import { isLost, planReplacement, removeOldVolumes } from './replaced-guest.ts';
import type { RestoreRequest } from './restore-request.ts';
import { findShortage } from './target-space.ts';

interface RemoveFirstParams {
  readonly force?: boolean | undefined;
  readonly 'remove-first'?: boolean | undefined;
  readonly 'keep-replaced'?: number | undefined;
  readonly 'ignore-unpack-errors'?: boolean | undefined;
}

export function assertValidRemoveFirst(params: RemoveFirstParams): void {
  if (params['remove-first'] && (!params.force || params['keep-replaced'] || params['ignore-unpack-errors']))
    throw new ParameterError({
      'remove-first': msg`[backup.removeFirstConflict] requires 'force', and cannot be combined with 'keep-replaced' or 'ignore-unpack-errors'`,
    });
}

/** btrfs, ZFS and Ceph free the space of a removed volume in the background. */
const freeSpaceTimeoutMs = 120_000;

/** Removes nothing unless the backup is intact and will fit. The caller must hold the guest lock. */
export async function removeReplacedFirst(
  services: GuestServices,
  request: RestoreRequest & Pick<RestoreOptions, 'identity' | 'source'>,
  plan: RestorePlan,
  task: TaskContext,
): Promise<void> {
  const { store, storage } = services;
  const { vmid, archive, source } = request;
  const earlier = restoreRecords(store, vmid).restoringFrom;
  await updateBackupState(store, vmid, {
    restoringFrom: [...new Set([...(earlier ?? []), ...volumeIdsOf(services, archive)])],
  });
  let planned: PlannedVolume[];
  let removable: Volume[];
  try {
    task.log(msg`[backup.verifiesFirst] verifying the whole backup before any disk is removed`);
    planned = await plan.verify();
    removable = await removableVolumes(services, request, plan, planned, task);
    const shortage = await findShortage(storage, planned, removable);
    if (shortage) throw shortage;
    // A prune that was already running may have removed the backup while it was being read.
    await (typeof source === 'string' ? realpath(source) : storage.info(archive));
    task.signal.throwIfAborted();
  } catch (error) {
    await updateBackupState(store, vmid, { restoringFrom: earlier });
    throw error;
  }
  task.log(
    msg`[backup.removesFirst] the backup is intact. If this task does not complete, guest ${vmid} lacks the removed disks until you repeat the restore. The backup is not pruned meanwhile`,
  );
  await removeOldVolumes(
    services,
    vmid,
    removable.map(({ volid }) => volid),
    task,
  );
  const hasSpace = async () => !(await findShortage(storage, planned));
  await waitUntil(hasSpace, { intervalMs: 1000, timeoutMs: freeSpaceTimeoutMs, signal: task.signal });
}

/** btrfs reports no usage for a subvolume unless quotas are enabled. */
async function diskUsage(folder: string, signal: AbortSignal): Promise<number> {
  return Number.parseInt((await run('du', ['--summarize', '--block-size=1', folder], { signal })).stdout, 10);
}

/** An archive that is given by its path may belong to any storage, or to the folder of `vzdump --dumpdir`. */
const volumeIdsOf = ({ storage }: GuestServices, archive: string): string[] =>
  archive.startsWith('/')
    ? [...storage.configs().map((config) => config.storage), 'dumpdir'].map(
        (id) => `${id}:backup/${basename(archive)}`,
      )
    : [archive];

/** Returns the volumes that the restore would remove at its end, and whose space it can use. */
async function removableVolumes(
  services: GuestServices,
  request: RestoreRequest & Pick<RestoreOptions, 'identity' | 'source'>,
  { backedUp }: RestorePlan,
  planned: readonly PlannedVolume[],
  task: TaskContext,
): Promise<Volume[]> {
  const { store, storage, settings } = services;
  const { type, vmid, source } = request;
  const strategy = backupStrategies[type];
  const before = readGuest(store, type, settings.node, vmid).file;
  const replacement = planReplacement(
    services,
    strategy,
    vmid,
    { before, restored: newConfigFile({}), backedUp },
    request,
    task,
  );
  const { replaced } = classifyOldVolumes(strategy, vmid, replacement);
  await reserveReplacement(store, vmid, { ...backedUp, ...request.changes }, replaced);
  const onTargets = replaced.filter((volid) =>
    planned.some((volume) => volume.storage === parseVolumeId(volid).storage),
  );
  const path = typeof source === 'string' ? await realpath(source) : '';
  const volumes: Volume[] = [];
  for (const volid of onTargets) {
    if (
      (await isLost(services, volid)) ||
      withoutForeignReferences(services, vmid, [volid], task).length === 0
    )
      continue;
    if (await mayBelongToOriginal(services, volid)) {
      task.log(keptForOriginal(volid));
      continue;
    }
    const volume = { ...(await storage.info(volid)), volid };
    const folder = volume.format === 'subvol' ? await realpath(await storage.path(volid)) : undefined;
    if (folder === undefined) volumes.push(volume);
    // The archive itself may be stored in a subvolume of the guest.
    else if (!path.startsWith(`${folder}/`))
      volumes.push({ ...volume, used: volume.used || (await diskUsage(folder, task.signal)) });
  }
  return volumes;
}
