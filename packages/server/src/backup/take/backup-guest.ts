/**
 * Backs up one guest. Locks the guest, writes the backup, sets its notes and protection, and then prunes
 * older backups.
 */

import { textOf } from '@ryokan/api/errors.ts';
import { keepsAll } from '@ryokan/api/retention.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { readingDisksOf } from '../../guests/core/copy/tolerated-fences.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { writeFileAtomic } from '../../host/files.ts';
import { backupLogOf } from '../../storage/core/backup-log.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { disksLeftOut } from '../check/covered-disks.ts';
import { type GuestResult, leftOutText } from '../core/guest-result.ts';
import type { BackupGuest } from '../core/job-selection.ts';
import { failureReason, finishLines, startLines } from '../core/monitored-lines.ts';
import type { BackupServices } from '../core/services.ts';
import type { WriteRequest } from '../core/strategy.ts';
import { assertEncryptable } from '../keep/encryption.ts';
import { backupStrategies } from '../strategies.ts';
import type { CreatedBackup } from './destination/destination.ts';
import { whileLocked } from './guest-lock.ts';
import { GuestLog, guestLogFolder } from './guest-log.ts';
import { type HookGuest, pauseHooks } from './hook.ts';
import type { OpenRun } from './job-hooks.ts';
import { keepLastCopies, type WrittenBackup, writeWhatFits } from './reduced-backup.ts';
import { type GuestPause, guestPause } from './restart-guest.ts';

export async function backupGuest(
  services: BackupServices,
  guest: BackupGuest,
  run: OpenRun,
  task: TaskContext,
): Promise<Pick<GuestResult, 'name' | 'size' | 'volid' | 'excluded' | 'leftOut'>> {
  const { type, vmid } = guest;
  const { settings, destination, hook } = run;
  const { label } = guestDrivers[type];
  const begin = new Date();
  const own = new GuestLog(guestLogFolder(services.paths), type, vmid);
  const log = own.wrapTask(task);
  const { properties } = loadLocalGuest(services, type, vmid).config;
  const name = properties[backupStrategies[type].nameKey] ?? `${label}${vmid}`;
  let facts: HookGuest = { type, vmid, name, mode: settings.mode };
  const warnOfFailure = (error: unknown) => log.warn(textOf(error));
  for (const line of startLines(vmid, type, begin)) log.log(line);
  log.log(msg`[backup.guestName] ${label} Name: ${name}`);
  let created: CreatedBackup;
  const excluded = new Set<string>();
  const onVolumeExcluded = (key: string) => void excluded.add(key);
  try {
    await destination.assertBelowLimits?.(guest, task.signal);
    // Only a script needs the prediction, which lists the storage.
    if (settings.script !== undefined)
      facts = { ...facts, ...(await plannedBackup(services, guest, run, begin)) };
    await hook('backup-start', facts);
    const pause = guestPause(services, guest, pauseHooks(hook, facts, log), log);
    try {
      const { id, omitted } = await writeBackup(
        services,
        guest,
        run,
        pause,
        { begin, onVolumeExcluded },
        log,
      );
      omitted.forEach(onVolumeExcluded);
      // The guest need not wait for the retention, unless a script relies on it being stopped in `backup-end`.
      if (settings.script === undefined) await pause.end();
      created = await destination.complete(facts, id, log);
      const mayPrune = await keepLastCopies(services, guest, settings, omitted, log);
      if (mayPrune && settings.remove && !keepsAll(settings.retention))
        await destination.prune?.(guest, id, log);
      if (mayPrune && settings.remove && omitted.length === 0)
        await destination.pruneFormer?.(guest, id, log);
      facts = { ...facts, ...hookFiles(created.target) };
      await hook('backup-end', facts);
    } finally {
      await pause.end();
    }
  } catch (error) {
    own.line('ERROR', `Backup of VM ${vmid} failed - ${failureReason(error, task.signal)}`);
    // A failed backup has no log next to the archives, because retention would never remove it.
    const failed = { ...facts, log: own.path };
    await hook('backup-abort', failed).catch(warnOfFailure);
    await hook('log-end', failed).catch(warnOfFailure);
    throw error;
  }
  const leftOut = disksLeftOut(type, properties, excluded);
  if (leftOut.length > 0) log.log(leftOutText(leftOut));
  for (const line of finishLines(vmid, begin)) log.log(line);
  const { volid, size } = created;
  if (facts.log !== undefined)
    await writeFileAtomic(facts.log, own.text, { mode: 0o600 }).catch(warnOfFailure);
  else if (volid !== undefined) await destination.saveLog?.(volid, own.text).catch(warnOfFailure);
  await hook('log-end', { ...facts, log: facts.log ?? own.path }).catch(warnOfFailure);
  return {
    name,
    volid,
    size,
    ...(excluded.size > 0 ? { excluded: [...excluded] } : {}),
    ...(leftOut.length > 0 ? { leftOut } : {}),
  };
}

/** Returns what the hook script learns about a backup before it is written. */
async function plannedBackup(
  services: BackupServices,
  guest: BackupGuest,
  { settings, destination }: OpenRun,
  begin: Date,
): Promise<Pick<HookGuest, 'mode' | 'target' | 'log'>> {
  const { writer } = backupStrategies[guest.type];
  const local = loadLocalGuest(services, guest.type, guest.vmid);
  const planned = await destination.plan(guest, begin);
  let mode = local.isRunning() ? settings.mode : 'stop';
  if (
    mode === 'snapshot' &&
    (await writer.supportsSnapshotMode?.(
      services,
      local.config.properties,
      settings,
      planned.isDeduplicated,
    )) === false
  )
    mode = 'suspend';
  return { mode, ...hookFiles(planned.target) };
}

const hookFiles = (target: string): Pick<HookGuest, 'target' | 'log'> => ({
  target,
  log: target.startsWith('/') && !isDeduplicated(target) ? backupLogOf(target) : undefined,
});

/** Minimum time in ms to wait for the guest lock, so that a short config change can always finish first. */
const minLockTimeoutMs = 10_000;

async function writeBackup(
  services: BackupServices,
  guest: BackupGuest,
  { settings, destination }: OpenRun,
  pause: GuestPause,
  details: Pick<WriteRequest, 'begin' | 'onVolumeExcluded'>,
  task: TaskContext,
): Promise<WrittenBackup> {
  const { mode } = settings;
  assertEncryptable(services, guest.vmid, settings);
  await destination.prepare?.(guest, task);
  const lockTimeoutMs = Math.max(minLockTimeoutMs, settings.lockWait * 60_000);
  return whileLocked(services, guest, lockTimeoutMs, task, async (locked) => {
    // The lock may have been held by a task that encrypted a disk.
    assertEncryptable(services, guest.vmid, settings);
    const isUp = locked.isRunning();
    task.log(msg`[backup.guestStatus] status = ${isUp ? 'running' : 'stopped'}`);
    task.log(msg`[backup.mode] backup mode: ${mode}`);
    const restart = isUp && mode === 'stop';
    if (restart) await pause.shutDown(locked, settings.stopWait * 60);
    return readingDisksOf(locked.type, task, () =>
      writeWhatFits(
        services,
        destination,
        { guest: locked, settings, ...details, restart, hooks: pause.hooks },
        task,
      ),
    );
  });
}
