/**
 * Settles a leave whose task has died. If the cluster has removed the node, the leave is completed. If the request
 * has not arrived there, the node becomes a member again. Until one of the two is certain, the node stays marked as
 * removed, because replication would delete the configs of its guests.
 */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { ownAuthority, wasRemoved } from '../../cluster/former-member.ts';
import type { Services } from '../../node/services.ts';
import { TemporaryError } from '../../tasks/temporary-error.ts';
import { retriedWhileLocked, type UndoArgs, type UndoContext, type UndoTable } from '../../tasks/undo.ts';
import { becomeStandalone, cleanUpHa, settleLeaveUndo } from './membership-tasks.ts';

/** An undo is retried every two seconds. A request that was under way must have been committed or dropped by then. */
const checksUntilMember = 6;

/** Keeps the undo from interfering with a repeated leave. */
export const withLeaveLock = ({ locks }: Pick<Services, 'locks'>, work: () => Promise<void>): Promise<void> =>
  locks.with('cluster-leave', work, { timeout: 60_000 });

export function leaveUndos(undos: UndoTable, services: Services): void {
  undos.onLocal(
    settleLeaveUndo,
    retriedWhileLocked((args, context) => settleLeave(services, args, context)),
  );
}

async function settleLeave(services: Services, args: UndoArgs, context: UndoContext): Promise<void> {
  const { membership, paths, log } = services;
  const isSameMembership = () => ownAuthority(paths) === args.authority;
  const isMarked = () => isSameMembership() && membership.removed !== undefined;
  const { members } = membership;
  if (!members) {
    if (isSameMembership()) await membership.discardClusterState();
    return cleanUpHa(services, 'undo');
  }
  if (!isMarked()) return;
  if (await wasRemoved(services, members.nodes)) {
    const task = {
      user: 'undo',
      log: (line: AnyText) => log.info({ part: 'cluster' }, String(line)),
      warn: (line: AnyText) => log.warn({ part: 'cluster' }, String(line)),
    };
    return withLeaveLock(services, async () => {
      if (isMarked()) await becomeStandalone(services, args.force === 1, task);
    });
  }
  const isMember = () => membership.isStillMember().catch(() => false);
  const checks = (await isMember()) ? Number(args.checks ?? 0) + 1 : 0;
  context.remember({ checks });
  if (checks >= checksUntilMember)
    await withLeaveLock(services, async () => {
      if (isMarked() && (await isMember())) await membership.cancelLeave();
    });
  if (isMarked())
    throw new TemporaryError(
      'state',
      msg`[cluster.leaveUndecided] it is not known yet whether the cluster has removed this node`,
    );
}
