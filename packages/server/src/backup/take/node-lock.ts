/** Allows only one backup run at a time per node, because concurrent runs would just compete for disk I/O. */
import { msg } from '@ryokan/api/text.ts';
import type { LockOptions, Locks } from '../../tasks/locks.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { defaultOptions } from '../core/options.ts';

interface NodeLockOptions extends Pick<LockOptions, 'reserves'> {
  readonly waitMinutes?: number | undefined;
}

/**
 * `work` can release the lock before it ends. A task that starts a backup while it holds a guest must first reserve
 * this lock with `reserves`.
 */
export async function withNodeBackupLock(
  locks: Locks,
  { waitMinutes = defaultOptions.lockwait, reserves }: NodeLockOptions,
  { upid, signal, log }: TaskContext,
  work: (releaseLock: () => void) => Promise<void>,
): Promise<void> {
  const holder = locks.holder('vzdump');
  if (holder !== undefined && holder !== upid)
    log(msg`[backup.waitsForOther] INFO: waiting for another backup of this node to end (${holder})`);
  let done = Promise.resolve();
  const untilReleased = () =>
    new Promise<void>((release) => {
      done = work(release);
      done.then(release, () => release());
    });
  const options = { timeout: waitMinutes * 60_000, signal, reserves, isRunLock: true };
  await locks.with('vzdump', untilReleased, options);
  await done;
}
