/**
 * Backs up one guest. Locks the guest, writes the backup, sets its notes and protection, and then prunes
 * older backups.
 */

import { stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { keepsAll } from '@ryokan/api/retention.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { currentIdentity } from '../../guests/core/identity.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { writeFileAtomic } from '../../host/files.ts';
import { backupLogOf } from '../../storage/backup-log.ts';
import type { Datastore } from '../../storage/datastore/datastore.ts';
import { prepareBackupKeys } from '../../storage/driver-host.ts';
import { assertBelowProtectedBackupLimit } from '../../storage/protection-limit.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { pruneRecords } from '../core/guest-state.ts';
import { notesFrom } from '../core/notes.ts';
import { type BackupSettings, usesStorage } from '../core/options.ts';
import type { BackupServices } from '../core/services.ts';
import type { WriteRequest } from '../core/strategy.ts';
import { BackupOwners } from '../keep/backup-owner.ts';
import { assertNoInheritedDamage, knownDamage } from '../keep/known-damage.ts';
import { markedBackups, pruneBackups } from '../keep/prune.ts';
import { backupStrategies } from '../strategies.ts';
import { destinationOf } from './dump-folder.ts';
import { whileLocked } from './guest-lock.ts';
import { GuestLog, guestLogFolder } from './guest-log.ts';
import { type Hook, type HookGuest, pauseHooks } from './hook.ts';
import type { GuestResult } from './report.ts';
import { type GuestPause, guestPause } from './restart-guest.ts';
import type { BackupGuest } from './run.ts';
import { archivePath, padTwoDigits, sendArchive, writeArchive, writeSnapshot } from './write-backup.ts';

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
  let facts: HookGuest = { type, vmid, name, mode: settings.mode };
  const warnOfFailure = (error: unknown) => log.warn(textOf(error));
  log.log(msg('backup.guestStarts')`Starting Backup of ${label} ${vmid} (${type})`);
  log.log(msg('backup.guestName')`${label} Name: ${name}`);
  let created: CreatedBackup;
  const excluded: string[] = [];
  const onVolumeExcluded = (key: string) => void excluded.push(key);
  try {
    // Protected backups do not count for the retention. They have a limit of their own.
    if (settings.protected) await assertBelowProtectedBackupLimit(services.storage, settings.storage, [vmid]);
    else await assertBelowRetentionLimit(services, guest, settings, task.signal);
    if (settings.script !== undefined)
      facts = { ...facts, ...(await plannedBackup(services, guest, settings, begin)) };
    await hook('backup-start', facts);
    const pause = guestPause(services, guest, pauseHooks(hook, facts, log), log);
    try {
      const volid = await makeBackup(services, guest, settings, pause, { begin, onVolumeExcluded }, log);
      // A script may rely on the guest being stopped in `backup-end`, for example to copy its bind mounts.
      if (settings.script === undefined) await pause.end();
      created = volid === undefined ? {} : await completeBackup(services, facts, settings, volid, log);
      if (created.target !== undefined) facts = { ...facts, ...hookFiles(created.target) };
      await hook('backup-end', facts);
    } finally {
      await pause.end();
    }
  } catch (error) {
    own.line('ERROR', `Backup of ${label} ${vmid} failed - ${messageOf(error)}`);
    // A failed backup has no log next to the archives, because retention would never remove it.
    const failed = { ...facts, log: own.path };
    await hook('backup-abort', failed).catch(warnOfFailure);
    await hook('log-end', failed).catch(warnOfFailure);
    throw error;
  }
  log.log(
    msg('backup.guestDone')`Finished Backup of ${label} ${vmid} (${duration(Date.now() - begin.getTime())})`,
  );
  const { volid, size } = created;
  if (facts.log !== undefined)
    await writeFileAtomic(facts.log, own.text, { mode: 0o600 }).catch(warnOfFailure);
  else if (volid !== undefined) await saveLog(services, volid, own.text).catch(warnOfFailure);
  await hook('log-end', { ...facts, log: facts.log ?? own.path }).catch(warnOfFailure);
  return { name, volid, size, ...(excluded.length > 0 ? { excluded } : {}) };
}

interface CreatedBackup extends Pick<GuestResult, 'size' | 'volid'> {
  /** Path of the backup, or its name on a storage without local files. */
  readonly target?: string;
}

/** Sets the notes and the protection of a new backup, and applies the retention. */
async function completeBackup(
  services: BackupServices,
  { type, vmid, name }: HookGuest,
  settings: BackupSettings,
  volid: string,
  log: TaskContext,
): Promise<CreatedBackup> {
  const destination = destinationOf(services.storage, settings);
  if (settings.notes !== undefined) {
    const node = services.settings.node;
    const cluster = services.membership.members?.name ?? hostname();
    const uid = currentIdentity(services.store, vmid)?.uid ?? '';
    const notes = notesFrom(settings.notes, { cluster, guestname: name, node, uid, vmid: String(vmid) });
    await services.storage
      .setAttributes(volid, { notes })
      .catch((error: unknown) =>
        log.warn(
          msg(
            'backup.notesNotSet',
          )`the backup is complete, but its notes could not be stored: ${textOf(error)}`,
        ),
      );
  }
  if (settings.protected) await services.storage.setAttributes(volid, { protected: true });
  if (usesStorage(settings) && isDeduplicated(volid)) await assertNoInheritedDamage(services, volid, log);
  const filter = {
    type,
    vmid,
    sameGuestAs: volid,
    ...pruneRecords(services.store),
    knownDamage: usesStorage(settings) ? knownDamage(services, log) : undefined,
  };
  if (settings.remove && !keepsAll(settings.retention))
    await pruneBackups(destination, settings.storage, settings.retention, filter, log);
  if (!usesStorage(settings)) {
    const target = await destination.path(volid);
    return { target, size: (await stat(target)).size };
  }
  const { size, ctime = 0 } = await services.storage.info(volid);
  if (ctime * 1000 > Date.now() + maxTimeLeadMs)
    log.warn(
      msg(
        'backup.datedInFuture',
      )`'${volid}' is dated in the future, because an earlier backup of this guest is. Retention treats all such backups as made on the same day. Check the clock, and remove the backups with a wrong date`,
    );
  return { volid, size, target: await targetOf(services, volid) };
}

/** Returns what the hook script learns about a backup before it is written. */
async function plannedBackup(
  services: BackupServices,
  guest: BackupGuest,
  settings: BackupSettings,
  begin: Date,
): Promise<Pick<HookGuest, 'mode' | 'target' | 'log'>> {
  const { writer } = backupStrategies[guest.type];
  const local = loadLocalGuest(services, guest.type, guest.vmid);
  const hasDatastore = (await datastoreOf(services, settings)) !== undefined;
  let mode = local.isRunning() ? settings.mode : 'stop';
  if (
    mode === 'snapshot' &&
    (await writer.supportsSnapshotMode?.(services, local.config.properties, settings, hasDatastore)) === false
  )
    mode = 'suspend';
  if (settings.pipe !== undefined) return { mode, target: '-' };
  if (hasDatastore)
    return { mode, target: `${writer.datastoreType}/${guest.vmid}/${begin.toISOString().slice(0, 19)}Z` };
  return { mode, ...hookFiles(await archivePath(services, guest, settings, begin)) };
}

const hookFiles = (target: string): Pick<HookGuest, 'target' | 'log'> => ({
  target,
  log: target.startsWith('/') && !isDeduplicated(target) ? backupLogOf(target) : undefined,
});

/** Returns the datastore that receives the backups, or undefined if they are archives. */
async function datastoreOf(
  { storage }: GuestServices,
  settings: BackupSettings,
): Promise<Datastore | undefined> {
  const datastore = usesStorage(settings) ? (await storage.driver(settings.storage)).datastore : undefined;
  return datastore?.isTarget ? datastore : undefined;
}

/** How far a backup's time may be ahead without a warning. Nodes that share a storage can differ in time zone. */
const maxTimeLeadMs = 86_400_000;

/** Minimum time in ms to wait for the guest lock, so that a short config change can always finish first. */
const minLockTimeoutMs = 10_000;

/** Creates the backup and returns its volume ID, or undefined if it went to standard output. */
async function makeBackup(
  services: BackupServices,
  guest: BackupGuest,
  settings: BackupSettings,
  pause: GuestPause,
  details: Pick<WriteRequest, 'begin' | 'onVolumeExcluded'>,
  task: TaskContext,
): Promise<string | undefined> {
  const { mode, pipe } = settings;
  const datastore = await datastoreOf(services, settings);
  if (datastore) await prepareBackupKeys(services.store, services.storage.config(settings.storage));
  else if (usesStorage(settings)) warnOfIgnoredOptions(services, settings.storage, task);
  const lockTimeoutMs = Math.max(minLockTimeoutMs, settings.lockWait * 60_000);
  return whileLocked(services, guest, lockTimeoutMs, task, async (locked) => {
    const isUp = locked.isRunning();
    task.log(msg('backup.guestStatus')`status = ${isUp ? 'running' : 'stopped'}`);
    task.log(msg('backup.mode')`backup mode: ${mode}`);
    const restart = isUp && mode === 'stop';
    if (restart) await pause.shutDown(locked, settings.stopWait * 60);
    const request: WriteRequest = { guest: locked, settings, ...details, restart, hooks: pause.hooks };
    if (pipe !== undefined) return sendArchive(services, pipe, request, task).then(() => undefined);
    return datastore
      ? writeSnapshot(services, datastore, request, task)
      : writeArchive(services, request, task);
  });
}

/** The API refuses these options without `deduplicate`, but storage.cfg can also be edited as a file. */
function warnOfIgnoredOptions({ storage }: GuestServices, id: string, task: TaskContext): void {
  for (const option of ['encryption-key', 'immutable-days'])
    if ((storage.config(id).properties[option] ?? '0') !== '0')
      task.warn(
        msg(
          'backup.optionNeedsDeduplicate',
        )`the option '${option}' of storage '${id}' has no effect, because this backup is an archive. Set 'deduplicate' on that storage`,
      );
}

/**
 * Throws before any work is done if a new backup would exceed the retention limit while `remove=0` prevents
 * pruning.
 */
async function assertBelowRetentionLimit(
  { storage: storages, store }: GuestServices,
  { type, vmid }: BackupGuest,
  settings: BackupSettings,
  signal: AbortSignal,
): Promise<void> {
  const { retention, remove } = settings;
  if (remove || keepsAll(retention) || settings.pipe !== undefined) return;
  const storage = destinationOf(storages, settings);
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

async function targetOf({ storage }: GuestServices, volid: string): Promise<string> {
  const { storage: id, name } = parseVolumeId(volid);
  const { capabilities } = await storage.driver(id);
  return capabilities.localPath ? storage.path(volid) : name.slice('backup/'.length);
}
