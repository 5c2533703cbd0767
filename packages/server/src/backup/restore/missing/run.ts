/** Restores one guest after the other. The failure of one does not hold up the rest. */

import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, asSentence, joinSentences, joinTexts, msg } from '@ryokan/api/text.ts';
import { guestLabel } from '../../../guests/core/guest-store.ts';
import { parseStartup, startInOrder } from '../../../guests/startup-order.ts';
import { acceptDisk } from '../../../storage/core/activation/accept-disk.ts';
import { lacksFileSystem } from '../../../storage/core/activation/own-file-system.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { readableTime } from '../../../util/readable-time.ts';
import { damagedBackup } from './backups.ts';
import { isBackupDamaged, restoreMissingDisks } from './guest-disks.ts';
import { type PlannedGuest, planRecovery, type RecoveryContext } from './plan.ts';

export interface RunContext extends RecoveryContext {
  /** The caller may change the file system of a storage. */
  readonly mayAcceptDisk?: boolean;
  readonly start: boolean;
  /** Returns the bandwidth limit in bytes per second for writing to these storages. */
  limitFor(storages: readonly string[]): number | undefined;
}

const nameOf = ({ type, vmid }: PlannedGuest): string => `${guestLabel(type)} ${vmid}`;

/** One line for the plan or for the result. */
export function summaryOf(guest: PlannedGuest, isDone = false): AnyText {
  const { restore, problem } = guest;
  if (!restore)
    return msg`[diskRecovery.notRestored] ${nameOf(guest)}: not restored. ${asSentence(problem ?? '')}`;
  const [name, keys, { volid }] = [
    nameOf(guest),
    restore.disks.map(({ key }) => key).join(', '),
    restore.backup,
  ];
  const time = readableTime(restore.backup.time);
  const line = isDone
    ? msg`[diskRecovery.restored] ${name}: restored ${keys} from '${volid}' of ${time}.`
    : msg`[diskRecovery.planned] ${name}: ${keys} will be restored from '${volid}' of ${time}.`;
  return problem ? joinSentences([line, problem]) : line;
}

export async function runRecovery(context: RunContext, task: TaskContext): Promise<void> {
  task.progress(0, msg`[diskRecovery.searching] looking for missing disks`);
  const plan = await planRecovery(context);
  if (plan.length === 0)
    return task.log(msg`[diskRecovery.nothingMissing] No guest of this node has a missing disk.`);
  for (const guest of plan) task.log(summaryOf(guest));
  await acceptTargetDisk(context, plan, task);
  const results: PlannedGuest[] = [];
  const unstarted: number[] = [];
  let nextStartMs = 0;
  for (const [index, guest] of plan.entries()) {
    const part: TaskContext = {
      upid: task.upid,
      user: task.user,
      signal: task.signal,
      log: (line) => task.log(line),
      warn: (line) => task.warn(line),
      undo: (name, args) => task.undo(name, args),
      keep: (next) => task.keep(next),
      rollBack: () => task.rollBack(),
      progress: (fraction) => task.progress((index + fraction) / plan.length, nameOf(guest)),
    };
    const result = await recoverGuest(context, guest, part);
    results.push(result);
    if (!context.start || result.problem || guest.properties.template === '1') continue;
    if (guest.properties.onboot !== '1') {
      unstarted.push(guest.vmid);
      continue;
    }
    await sleep(Math.max(0, nextStartMs - performance.now()), undefined, { signal: task.signal });
    await startInOrder(context.services, { only: new Set([guest.vmid]), force: false }, part);
    nextStartMs = performance.now() + parseStartup(guest.properties.startup).up * 1000;
  }
  task.log(msg`[diskRecovery.results] Result:`);
  for (const result of results) task.log(summaryOf(result, true));
  if (unstarted.length > 0)
    task.log(
      msg`[diskRecovery.notStarted] Not started, because they are not set to start at boot: ${unstarted.join(', ')}. To start them, run: ryokan start ${unstarted.join(' ')}`,
    );
  const failed = results.flatMap(({ vmid, problem }) => (problem ? vmid : []));
  if (failed.length > 0)
    throw new RyokanError(
      'failed',
      msg`[diskRecovery.incomplete] these guests still lack disks: ${failed.join(', ')}. Correct the causes in the log, and run the restore again`,
    );
}

/** Choosing the lost disks' own storage as the target declares that its former file system is gone. */
async function acceptTargetDisk(
  { services, targetStorage, mayAcceptDisk }: RunContext,
  plan: readonly PlannedGuest[],
  task: TaskContext,
): Promise<void> {
  const disks = plan.flatMap(({ restore }) => restore?.disks ?? []);
  if (!mayAcceptDisk || targetStorage === undefined) return;
  if (!disks.some(({ volid }) => parseVolumeId(volid).storage === targetStorage)) return;
  const status = services.storage.driver(targetStorage).then((driver) => driver.status());
  if (!(await status.then(() => false, lacksFileSystem))) return;
  await acceptDisk(services, targetStorage);
  task.log(
    msg`[diskRecovery.diskAccepted] Storage '${targetStorage}' now uses the file system that is at its path.`,
  );
}

/** Returns the plan that was carried out, or the guest with the reason for its failure. */
async function recoverGuest(
  context: RunContext,
  guest: PlannedGuest,
  task: TaskContext,
): Promise<PlannedGuest> {
  const { services, targetStorage } = context;
  const { type, vmid, properties, restore } = guest;
  if (!restore) return guest;
  const failure = (error: unknown): PlannedGuest => ({ type, vmid, properties, problem: textOf(error) });
  const limit = context.limitFor(restore.disks.map(({ storage }) => storage));
  const request = { ...restore, guest, targetStorage, limit };
  task.progress(0);
  task.log(msg`[diskRecovery.restoring] restoring ${nameOf(guest)} from '${restore.backup.volid}'`);
  try {
    await restoreMissingDisks(services, request, task);
    return guest;
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(joinTexts([nameOf(guest), textOf(error)], ': '));
    await task.rollBack();
    const isUnrelated = error instanceof RyokanError && error.code === 'no-space';
    const isDamaged = !isUnrelated && (await isBackupDamaged(services, request, task));
    task.signal.throwIfAborted();
    if (!isDamaged || !guest.withOlderBackup) return failure(error);
    task.warn(damagedBackup(restore.backup.volid));
    return recoverGuest(context, await guest.withOlderBackup().catch(failure), task);
  }
}
