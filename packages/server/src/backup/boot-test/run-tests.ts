/** Runs boot tests at the end of a backup run, either on all its backups or on a random one. */

import { randomInt } from 'node:crypto';
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { updateBackupState } from '../guest-state.ts';
import { type GuestResult, reportRun } from '../report.ts';
import { withBackup } from '../restore/source.ts';
import type { BackupGuest } from '../run.ts';
import type { BackupServices } from '../services.ts';
import { strategyFor } from '../strategies.ts';
import { findDamagedParts } from '../verify.ts';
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
  const isTestable = ({ vmid, volid }: GuestResult) =>
    volid !== undefined && strategyFor(volid).bootTester.canDetectBoot(services, vmid);
  const testable = results.filter(isTestable);
  if (testable.length === 0) {
    task.log(
      msg(
        'backup.noBootTest',
      )`INFO: no boot test: none of the guests has a guest agent that could report that it is up`,
    );
    return [...results];
  }
  const chosen = new Set(which === 'all' ? testable : [testable[randomInt(testable.length)]]);
  const tested: GuestResult[] = [];
  for (const result of results)
    tested.push(chosen.has(result) ? await runBootTest(services, result, task) : result);
  return tested;
}

/** Runs a test-only job, which tests the newest backup on the storage for every guest or for a random one. */
export async function testNewest(
  services: BackupServices,
  options: Parameters<typeof reportRun>[1],
  storage: string,
  guests: readonly BackupGuest[],
  task: TaskContext,
): Promise<void> {
  const volumes = await services.storage.list(storage, { content: 'backup' });
  const newest = guests.map(({ vmid }): GuestResult => {
    const own = volumes
      .filter((volume) => volume.vmid === vmid)
      .sort((a, b) => (a.ctime ?? 0) - (b.ctime ?? 0));
    const last = own.at(-1);
    // A selected guest that has no backup counts as a failed test.
    return last
      ? { vmid, duration: 0, volid: last.volid, size: last.size }
      : { vmid, duration: 0, test: 'no backup' };
  });
  const which = options['boot-test'] === 'random' ? 'random' : 'all';
  const chosen =
    which === 'all' || newest.length === 0 ? newest : [newest[randomInt(newest.length)] as GuestResult];
  const verified: GuestResult[] = [];
  for (const result of chosen) verified.push(await verifyResult(services, result, task));
  const isBad = ({ test = 'ok' }: GuestResult) => test !== 'ok';
  const intact = verified.filter((result) => !isBad(result));
  const results = [...verified.filter(isBad), ...(await testBackups(services, 'all', intact, task))];
  await reportRun(services, options, results);
  const failed = results.filter(isBad).map(({ vmid }) => `guest ${vmid}`);
  if (failed.length === 0) return task.log(msg('backup.tested')`INFO: ${results.length} backups tested`);
  throw new RyokanError(
    'failed',
    msg('backup.testsFailed')`the backups of ${failed.join(', ')} did not pass their test; the log says why`,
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
  const problem = await findDamagedParts(services.storage, volid, task, volid).then(
    (damaged) =>
      damaged.length === 0 ? undefined : msg('backup.damagedParts')`damaged: ${damaged.join(', ')}`,
    (error: unknown) => {
      task.signal.throwIfAborted();
      return textOf(error);
    },
  );
  if (problem === undefined) return result;
  task.warn(msg('backup.notRestorable')`the backup '${volid}' cannot be restored: ${problem}`);
  const time = Math.floor(Date.now() / 1000);
  await updateBackupState(services.store, vmid, { test: { time, volume: volid, ...withTexts({ problem }) } });
  return { ...result, test: String(problem) };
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
    task.warn(msg('backup.bootTestFailed')`boot test of guest ${vmid} failed: ${textOf(error)}`);
    return { ...result, test: messageOf(error) };
  }
}
