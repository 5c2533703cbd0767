/** Runs boot tests at the end of a backup run, either on all its backups or on a random one. */

import { randomInt } from 'node:crypto';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { BackupOptions } from '@ryokan/api/schema/backup-options.ts';
import { isDeduplicated, isRenamedBackup, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { currentIdentity } from '../../guests/core/identity.ts';
import { vmidWithName } from '../../guests/guest-name.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type GuestResult, hasFailed } from '../core/guest-result.ts';
import { updateBackupState } from '../core/guest-state.ts';
import type { BackupGuest } from '../core/job-selection.ts';
import type { BackupServices } from '../core/services.ts';
import { withBackup } from '../core/source.ts';
import { readBackupIdentity } from '../keep/backup-identity.ts';
import { BackupOwners, type OwnedBackup } from '../keep/backup-owner.ts';
import { findDamagedParts } from '../keep/verify.ts';
import { strategyFor } from '../strategies.ts';
import { bootTest } from './boot-test.ts';

/** Maximum time that a guest may take to boot. */
const bootTimeoutSeconds = 600;

/**
 * Returns the backup results with the boot test results added. A failed boot is only a warning, because the
 * backup itself succeeded.
 */
export async function testBackups(
  services: BackupServices,
  which: 'random' | 'all',
  results: readonly GuestResult[],
  task: TaskContext,
): Promise<GuestResult[]> {
  const backups = results.filter(({ volid }) => volid !== undefined);
  const testable = backups.filter((result) => isBootTestable(services, result));
  if (which === 'all' || testable.length === 0)
    for (const { vmid } of backups.filter((result) => !testable.includes(result))) warnNotBooted(vmid, task);
  if (testable.length === 0) return [...results];
  const chosen = new Set(which === 'all' ? testable : [testable[randomInt(testable.length)]]);
  const tested: GuestResult[] = [];
  for (const result of results)
    tested.push(chosen.has(result) ? await runBootTest(services, result, task) : result);
  return tested;
}

const isBootTestable = (services: BackupServices, { vmid, volid }: GuestResult): boolean =>
  volid !== undefined && strategyFor(volid).bootTester.canDetectBoot(services, vmid);

const warnNotBooted = (vmid: number, task: TaskContext): void =>
  task.warn(
    msg`[backup.notBootTested] the backup of guest ${vmid} was not boot-tested: the VM has no guest agent that could report that it is up`,
  );

/** Runs a test-only job, which tests the newest backup on the storage for every guest or for a random one. */
export async function testNewest(
  services: BackupServices,
  requested: BackupOptions['boot-test'],
  storage: string,
  guests: readonly BackupGuest[],
  task: TaskContext,
): Promise<GuestResult[]> {
  const volumes = await services.storage.list(storage, { content: 'backup' });
  const newest: GuestResult[] = [];
  for (const { vmid } of guests) {
    const last = volumes
      .filter((volume) => volume.vmid === vmid && !isRenamedBackup(parseVolumeId(volume.volid).name))
      .sort((a, b) => (a.ctime ?? 0) - (b.ctime ?? 0))
      .at(-1);
    // A selected guest that has no backup counts as a failed test.
    if (!last || (await isOfOtherGuest(services, vmid, last, task)))
      newest.push({ vmid, duration: 0, test: msg`[notice.noBackup] no backup` });
    else newest.push({ vmid, duration: 0, volid: last.volid, size: last.size });
  }
  const which = requested === 'random' ? 'random' : 'all';
  const chosen =
    which === 'all' || newest.length === 0 ? newest : [newest[randomInt(newest.length)] as GuestResult];
  const verified: GuestResult[] = [];
  for (const result of chosen) verified.push(await verifyResult(services, result, task));
  for (const { vmid } of chosen.filter(({ volid }) => volid === undefined))
    task.warn(
      msg`[backup.nothingToTest] guest ${vmidWithName(services.store, vmid)} has no backup on storage '${storage}'`,
    );
  const hasChecksums = ({ volid = '' }: GuestResult) => isDeduplicated(volid);
  // Unless the job asks for boot tests, intact checksums are enough for a VM whose boot cannot be detected.
  const needsBoot = (result: GuestResult) =>
    !hasFailed(result) &&
    ((requested ?? 'off') !== 'off' || !hasChecksums(result) || isBootTestable(services, result));
  const booted = await testBackups(services, 'all', verified.filter(needsBoot), task);
  const results = [...verified.filter((result) => !needsBoot(result)), ...booted];
  const count = results.filter(
    (result) => result.volid !== undefined && (result.test !== undefined || hasChecksums(result)),
  ).length;
  task.log(msg`[backup.tested] INFO: backups tested: ${count}`);
  return results;
}

/** Returns true if the backup is of an earlier guest with this VMID. An unreadable backup is left for the test to report. */
async function isOfOtherGuest(
  { storage, store }: BackupServices,
  vmid: number,
  backup: OwnedBackup,
  task: TaskContext,
): Promise<boolean> {
  const saved = await readBackupIdentity(storage, backup.volid, task.signal).catch(() => undefined);
  const current = currentIdentity(store, vmid);
  if (!saved || !current) return false;
  if (saved.uid !== undefined && current.uid !== undefined) return saved.uid !== current.uid;
  return new BackupOwners({ storage, store }, task.signal).isOfOtherGuest(backup);
}

export function assertTestsPassed(results: readonly GuestResult[]): void {
  const failed = results.filter(hasFailed).map(({ vmid }) => `guest ${vmid}`);
  if (failed.length === 0) return;
  throw new RyokanError(
    'failed',
    msg`[backup.testsFailed] the backups of ${failed.join(', ')} did not pass their test; the log says why`,
  );
}

/**
 * Verifies a deduplicated backup by reading all of it. Archives are skipped because they have no checksums.
 */
async function verifyResult(
  services: BackupServices,
  result: GuestResult,
  task: TaskContext,
): Promise<GuestResult> {
  const { volid = '', vmid } = result;
  if (!isDeduplicated(volid)) return result;
  const problem = await findDamagedParts(services, volid, task, volid).then(
    (damaged) =>
      damaged.length === 0 ? undefined : msg`[backup.damagedParts] damaged: ${damaged.join(', ')}`,
    (error: unknown) => {
      task.signal.throwIfAborted();
      return textOf(error);
    },
  );
  if (problem === undefined) return result;
  task.warn(msg`[backup.notRestorable] the backup '${volid}' cannot be restored: ${problem}`);
  const time = Math.floor(Date.now() / 1000);
  await updateBackupState(services.store, vmid, { test: { time, volume: volid, ...withTexts({ problem }) } });
  return { ...result, test: problem };
}

async function runBootTest(
  services: BackupServices,
  result: GuestResult,
  task: TaskContext,
): Promise<GuestResult> {
  const { vmid, volid: volume = '' } = result;
  const markers = { marker: undefined, screenMarker: undefined, script: undefined };
  const options = { storage: undefined, ...markers, timeout: bootTimeoutSeconds };
  try {
    await withBackup(services.storage, volume, (source) =>
      bootTest(services, { ...options, volume, source, vmid }, task),
    );
    return { ...result, test: 'ok' };
  } catch (error) {
    task.signal.throwIfAborted();
    await task.rollBack();
    task.warn(
      msg`[backup.bootTestFailed] boot test of guest ${vmidWithName(services.store, vmid)} failed: ${textOf(error)}`,
    );
    return { ...result, test: textOf(error) };
  }
}
