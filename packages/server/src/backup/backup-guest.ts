/**
 * Backs up one guest. Locks the guest, writes the backup, sets its notes and protection, and then prunes
 * older backups.
 */

import { hostname } from 'node:os';
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { keepsAll } from '@ryokan/api/retention.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { loadLocalGuest } from '../guests/guest.ts';
import { writeFileAtomic } from '../host/files.ts';
import { backupLogOf } from '../storage/backup-log.ts';
import { assertBelowProtectedBackupLimit } from '../storage/protection-limit.ts';
import type { TaskContext } from '../tasks/task.ts';
import { whileLocked } from './guest-lock.ts';
import { GuestLog, guestLogFolder } from './guest-log.ts';
import { liveRestoreArchives } from './guest-state.ts';
import type { Hook, HookGuest } from './hook.ts';
import { notesFrom } from './notes.ts';
import type { BackupSettings } from './options.ts';
import type { GuestResult } from './report.ts';
import { restartAfterBackup, restartAfterBackupUndo } from './restart-guest.ts';
import { BackupOwners } from './retention/backup-owner.ts';
import { markedBackups, pruneBackups } from './retention/prune.ts';
import type { BackupGuest } from './run.ts';
import type { BackupServices } from './services.ts';
import { backupStrategies } from './strategies.ts';
import type { WriteRequest } from './strategy.ts';
import { padTwoDigits, writeArchive, writeSnapshot } from './write-backup.ts';

export async function backupGuest(
  services: BackupServices,
  guest: BackupGuest,
  settings: BackupSettings,
  hook: Hook,
  task: TaskContext,
): Promise<Pick<GuestResult, 'name' | 'size' | 'volid' | 'excluded'>> {
  const { type, vmid } = guest;
  const { label } = guestDrivers[type];
  const begin = new Date();
  const own = new GuestLog(guestLogFolder(services.paths), type, vmid);
  const log = own.wrapTask(task);
  const { properties } = loadLocalGuest(services, type, vmid).config;
  const name = properties[backupStrategies[type].nameKey] ?? `${label}${vmid}`;
  const facts = { type, vmid, name };
  log.log(msg('backup.guestStarts')`Starting Backup of ${label} ${vmid} (${type})`);
  log.log(msg('backup.guestName')`${label} Name: ${name}`);
  await assertBelowRetentionLimit(services, guest, settings, task.signal);
  if (settings.protected) await assertBelowProtectedBackupLimit(services.storage, settings.storage, [vmid]);
  await hook('backup-start', facts);
  let volid: string;
  const excluded: string[] = [];
  try {
    const onVolumeExcluded = (key: string) => void excluded.push(key);
    volid = await makeBackup(services, guest, settings, hook, facts, { begin, onVolumeExcluded }, log);
    if (settings.notes !== undefined) {
      const node = services.settings.node;
      const cluster = services.membership.members?.name ?? hostname();
      const uid = currentIdentity(services.store, vmid)?.uid ?? '';
      const notes = notesFrom(settings.notes, { cluster, guestname: name, node, uid, vmid: String(vmid) });
      await services.storage.setAttributes(volid, { notes });
    }
    if (settings.protected) await services.storage.setAttributes(volid, { protected: true });
    const filter = { type, vmid, sameGuestAs: volid, inUse: liveRestoreArchives(services.store) };
    if (settings.remove && !keepsAll(settings.retention))
      await pruneBackups(services.storage, settings.storage, settings.retention, filter, log);
  } catch (error) {
    own.line('ERROR', `Backup of ${label} ${vmid} failed - ${messageOf(error)}`);
    await hook('backup-abort', facts).catch((problem) => log.warn(textOf(problem)));
    throw error;
  }
  const target = await pathOf(services, volid);
  await hook('backup-end', { ...facts, target });
  log.log(
    msg('backup.guestDone')`Finished Backup of ${label} ${vmid} (${duration(Date.now() - begin.getTime())})`,
  );
  const logFilePath = target && !isDeduplicated(volid) ? backupLogOf(target) : undefined;
  if (logFilePath) await writeFileAtomic(logFilePath, own.text, { mode: 0o600 });
  else await saveLog(services, volid, own.text).catch((error: unknown) => log.warn(textOf(error)));
  await hook('log-end', { ...facts, target, log: logFilePath ?? own.path });
  const { size, ctime = 0 } = await services.storage.info(volid);
  if (ctime * 1000 > Date.now() + maxTimeLeadMs)
    log.warn(
      msg(
        'backup.datedInFuture',
      )`'${volid}' is dated in the future, because an earlier backup of this guest is. Retention treats all such backups as made on the same day. Check the clock, and remove the backups with a wrong date`,
    );
  return { name, volid, size, ...(excluded.length > 0 ? { excluded } : {}) };
}

/** How far a backup's time may be ahead without a warning. Nodes that share a storage can differ in time zone. */
const maxTimeLeadMs = 86_400_000;

/** Minimum time in ms to wait for the guest lock, so that a short config change can always finish first. */
const minLockTimeoutMs = 10_000;

/** Creates the backup and returns its volume ID. */
async function makeBackup(
  services: BackupServices,
  guest: BackupGuest,
  settings: BackupSettings,
  hook: Hook,
  facts: HookGuest,
  details: Pick<WriteRequest, 'begin' | 'onVolumeExcluded'>,
  task: TaskContext,
): Promise<string> {
  const { vmid } = guest;
  const { mode } = settings;
  const { datastore } = await services.storage.driver(settings.storage);
  let hasStopped = false;
  try {
    const lockTimeoutMs = Math.max(minLockTimeoutMs, settings.lockWait * 60_000);
    return await whileLocked(services, guest, lockTimeoutMs, task, async (locked) => {
      const isUp = locked.isRunning();
      task.log(msg('backup.guestStatus')`status = ${isUp ? 'running' : 'stopped'}`);
      task.log(msg('backup.mode')`backup mode: ${mode}`);
      if (isUp && mode === 'stop') {
        await hook('pre-stop', facts);
        task.undo(restartAfterBackupUndo, { vmid });
        hasStopped = true;
        await locked.shutdown({ timeout: settings.stopWait * 60 });
      }
      const request: WriteRequest = { guest: locked, settings, ...details, restart: hasStopped };
      return datastore?.isTarget
        ? writeSnapshot(services, datastore, request, task)
        : writeArchive(services, request, task);
    });
  } finally {
    if (hasStopped) await restart(services, guest, hook, facts, task);
  }
}

/**
 * Restarts a guest after a stop-mode backup. A VM is already running again unless the backup failed early. A
 * container stays stopped until the backup ends.
 */
async function restart(
  services: GuestServices,
  { type, vmid }: BackupGuest,
  hook: Hook,
  facts: HookGuest,
  task: TaskContext,
): Promise<void> {
  if (guestDrivers[type].lifecycle.isRunning(services.paths, vmid)) return;
  await hook('pre-restart', facts).catch((error) => task.warn(textOf(error)));
  task.log(msg('backup.startsAgain')`starting the guest again`);
  await restartAfterBackup(services, vmid, task);
  await hook('post-restart', facts).catch((error) => task.warn(textOf(error)));
}

/**
 * Throws before any work is done if a new backup would exceed the retention limit while `remove=0` prevents
 * pruning.
 */
async function assertBelowRetentionLimit(
  { storage, store }: GuestServices,
  { type, vmid }: BackupGuest,
  settings: BackupSettings,
  signal: AbortSignal,
): Promise<void> {
  const { retention, remove } = settings;
  if (remove || keepsAll(retention)) return;
  const { 'keep-all': _all, ...counts } = retention;
  const maxBackups = Object.values(counts).reduce<number>((sum, count) => sum + Number(count ?? 0), 0);
  const present = await markedBackups(storage, settings.storage, {}, { type, vmid });
  const owners = new BackupOwners({ storage, store }, signal);
  let count = 0;
  for (const { volid, ctime, mark } of present)
    if (mark === 'keep' && !(await owners.isOfOtherGuest({ volid, vmid, ctime }))) count++;
  if (count < maxBackups) return;
  throw new RyokanError(
    'state',
    msg(
      'backup.tooMany',
    )`There is a max backup limit of ${maxBackups} enforced by the retention settings, and remove=0 keeps older backups from being removed. Remove one, or back up without remove=0`,
  );
}

function duration(milliseconds: number): string {
  const seconds = Math.round(milliseconds / 1000);
  return [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60, seconds % 60]
    .map(padTwoDigits)
    .join(':');
}

async function saveLog({ storage }: GuestServices, volid: string, text: string): Promise<void> {
  const { storage: name, name: volume } = parseVolumeId(volid);
  const { datastore } = await storage.driver(name);
  await datastore?.writeLog(volume.slice('backup/'.length), text);
}

async function pathOf({ storage }: GuestServices, volid: string): Promise<string | undefined> {
  const { capabilities } = await storage.driver(parseVolumeId(volid).storage);
  return capabilities.localPath ? storage.path(volid) : undefined;
}
