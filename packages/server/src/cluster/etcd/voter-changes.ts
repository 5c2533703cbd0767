/** Adds, promotes, restarts and removes etcd members, one voter at a time. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeStore } from '../../config-store/config-store.ts';
import type { Logger } from '../../host/log.ts';
import type { DataPaths } from '../../host/paths.ts';
import {
  allMembers,
  clientUrls,
  isNextVoter,
  type Member,
  type Members,
  peerUrls,
  readMembers,
  votersOf,
} from '../members-document.ts';
import { RestartLock } from '../pki/trust.ts';
import { respondingUrls } from './member-probe.ts';
import type { EtcdMember, EtcdMembers } from './members.ts';
import type { EtcdProcess } from './process.ts';
import type { ReconcileLoop } from './reconcile-loop.ts';

/** Maximum time that this node waits for its turn to become a voter. Nodes that joined earlier go first. */
const voterWaitTimeoutMs = 60_000;

export interface ReconcileContext {
  readonly members: Members;
  /** This node's current state, which cluster.json may not reflect yet. */
  readonly self: Member;
}

interface Reconciler {
  readonly loop: Pick<ReconcileLoop, 'isDue' | 'isUnfinished'>;
  withMembers<Result>(
    work: (etcd: EtcdMembers) => Promise<Result>,
    endpoints: readonly string[],
  ): Promise<Result>;
  waitForServing(endpoints: readonly string[]): Promise<void>;
}

export class VoterChanges {
  private readonly restartLock: RestartLock;
  /** When this node began waiting for earlier nodes to become voters. */
  private waitsSince: number | undefined;

  constructor(
    private readonly parts: {
      readonly store: NodeStore;
      readonly paths: DataPaths;
      readonly settings: { readonly node: string };
      readonly log: Logger;
    },
    private readonly etcd: EtcdProcess,
    private readonly reconciler: Reconciler,
  ) {
    this.restartLock = new RestartLock(parts.store, parts.settings.node);
  }

  async reconcile(etcd: EtcdMembers, known: readonly EtcdMember[], round: ReconcileContext): Promise<void> {
    // Change only one voter at a time. The next run sees the updated membership.
    if (await this.removeOthers(etcd, known, round)) return;
    await this.restartIfOutdated(etcd, known, round);
    await this.reconcileVote(etcd, known, round);
  }

  /**
   * Removes an etcd member whose node has left, is leaving or has been replaced, provided that another voter exists.
   * Returns true if it found such a member.
   */
  private async removeOthers(
    etcd: EtcdMembers,
    known: readonly EtcdMember[],
    { members, self }: ReconcileContext,
  ): Promise<boolean> {
    const all = allMembers(members);
    for (const etcdMember of known) {
      const member = memberOf(etcdMember, all);
      if (member && !member.leaving && !(await this.isReplaced(etcdMember, member, members))) continue;
      if (!hasOtherVoter(etcdMember, known)) continue;
      if (await this.expel(etcd, etcdMember, known)) this.reconciler.loop.isDue = true;
      // Another member is restarting. Keep this node's etcd running, because its vote may be needed for
      // quorum.
      else await this.etcd.resume(this.parts.settings.node, self);
      return true;
    }
    return false;
  }

  /**
   * Returns true for the member of another node that has lost its vote and keeps the successor out: etcd adds no
   * member while a voter is down or a learner exists. A live voter removes itself once its successor votes.
   */
  private async isReplaced(etcdMember: EtcdMember, member: Member, members: Members): Promise<boolean> {
    const { paths, settings } = this.parts;
    const kept = [settings.node, ...votersOf(members)].map((name) => allMembers(members).get(name));
    if (!members.voteOrder || kept.includes(member)) return false;
    const isLiveVoter = !etcdMember.isLearner && (await respondingUrls(paths, clientUrls(member))).length > 0;
    return !isLiveVoter && this.isCurrent(members);
  }

  /** Keeps a node that was cut off from acting on votes that have moved since. */
  private async isCurrent({ version }: Members): Promise<boolean> {
    await this.parts.store.catchUp();
    const isCurrent = readMembers(this.parts.store)?.version === version;
    this.reconciler.loop.isDue ||= !isCurrent;
    return isCurrent;
  }

  /**
   * Removes a member from etcd. Returns false if the removal must wait because another member is restarting.
   */
  private async expel(etcd: EtcdMembers, member: EtcdMember, known: readonly EtcdMember[]): Promise<boolean> {
    if (!(await this.restartLock.tryAcquire())) {
      this.reconciler.loop.isUnfinished = true;
      return false;
    }
    const others = otherVoters(member, known);
    const [next] = others;
    if (next) await etcd.transferLeadership(member.id, next.id);
    // Send the request to the remaining members. A response from the departing member would not prove that
    // the others have applied the removal. In a two-member cluster, a survivor that missed the removal would
    // wait forever for the other vote (etcd-io/etcd, issue 10563).
    const urls = others.flatMap(({ clientURLs }) => clientURLs);
    await this.reconciler.withMembers((remaining) => remaining.remove(member.id), urls);
    await this.restartLock.release();
    return true;
  }

  /**
   * Restarts this node's member if its addresses or trusted CAs have changed. The other members keep serving
   * in the meantime.
   */
  private async restartIfOutdated(
    etcd: EtcdMembers,
    known: readonly EtcdMember[],
    { members, self }: ReconcileContext,
  ): Promise<void> {
    const { settings, log } = this.parts;
    const isSettled = this.etcd.isUpToDate(self) || !(this.etcd.isRunning || this.etcd.hasData);
    if (this.restartLock.isHeld && isSettled) await this.restartLock.release();
    if (!this.etcd.isRunning) return;
    const mine = known.find(({ name }) => name === settings.node);
    const urls = peerUrls(self);
    // etcd returns the URLs sorted.
    const hasOtherPeerUrls = mine?.peerURLs.join() !== [...urls].sort().join();
    if (mine && !mine.isLearner && hasOtherPeerUrls) await etcd.updatePeerUrls(mine.id, urls);
    // A member that has restarted without quorum is up to date, but could not record its URLs then.
    if (this.etcd.isUpToDate(self)) return;
    const others = known.filter((member) => member !== mine && !member.isLearner && member.name !== '');
    const isAlone = others.length === 0 || self.leaving !== undefined;
    if (!isAlone && !(await this.restartLock.tryAcquire())) return;
    // This member is the only voter and its address is changing. Give the other nodes time to read the new
    // address before etcd restarts.
    if (mine && hasOtherPeerUrls && others.length === 0) await sleep(1000);
    const next = others.find(({ name }) => allMembers(members).has(name));
    if (mine && next) await etcd.transferLeadership(mine.id, next.id);
    log.info('etcd starts again with other addresses or certificates');
    await this.etcd.restart(settings.node, self);
    await this.reconciler.waitForServing(clientUrls(self));
    await this.restartLock.release();
  }

  private async reconcileVote(
    etcd: EtcdMembers,
    known: readonly EtcdMember[],
    { members, self }: ReconcileContext,
  ): Promise<void> {
    const { node } = this.parts.settings;
    const mine = known.find((member) => memberOf(member, new Map([[node, self]])));
    if (!votersOf(members).includes(node)) {
      // Keep voting until the successor does, so that a handover never reduces the failures that are tolerated.
      const needed = members.voteOrder && !mine?.isLearner ? votersOf(members).length : 1;
      if (mine && otherVoters(mine, known).length < needed) {
        this.reconciler.loop.isUnfinished = true;
        return this.etcd.resume(node, self);
      }
      if (mine && !(await this.isCurrent(members))) return;
      if (mine && !(await this.expel(etcd, mine, known))) return;
      await this.etcd.discard();
    } else if (mine) {
      if (mine.name === '' && !this.etcd.isRunning && this.etcd.hasData) {
        // The member has lost its replicated data or has data from an earlier membership. The next run adds
        // it again from scratch.
        await etcd.remove(mine.id);
        await this.etcd.discard();
        this.reconciler.loop.isDue = true;
        return;
      }
      await this.etcd.resume(node, self, initialCluster(known, node, self));
      if (!mine.isLearner) return;
      this.reconciler.loop.isUnfinished = true;
      if (mine.name === '') return;
      await etcd.promote(mine.id);
      // The next run connects this node to its own member, which may soon be the only one.
      this.reconciler.loop.isDue = true;
    } else {
      this.reconciler.loop.isUnfinished = true;
      if (known.some(({ isLearner }) => isLearner) || !this.isNext(known, members)) return;
      if (!(await this.isCurrent(members))) return;
      const all = await etcd.add(peerUrls(self));
      await this.etcd.discard();
      await this.etcd.resume(node, self, initialCluster(all, node, self));
    }
  }

  /**
   * Returns whether it is this node's turn to become a voter. Nodes that joined earlier go first, unless they
   * stay offline for too long.
   */
  private isNext(known: readonly EtcdMember[], members: Members): boolean {
    this.waitsSince ??= performance.now();
    const isNext =
      isNextVoter(this.parts.settings.node, members, known) ||
      performance.now() - this.waitsSince > voterWaitTimeoutMs;
    if (isNext) this.waitsSince = undefined;
    return isNext;
  }
}

/**
 * Returns the cluster.json entry for an etcd member. A member that has never started has no name, so it is
 * matched by peer URL.
 */
function memberOf(etcdMember: EtcdMember, members: ReadonlyMap<string, Member>): Member | undefined {
  if (etcdMember.name !== '') return members.get(etcdMember.name);
  return [...members.values()].find((member) =>
    peerUrls(member).some((url) => etcdMember.peerURLs.includes(url)),
  );
}

const otherVoters = (member: EtcdMember, known: readonly EtcdMember[]): EtcdMember[] =>
  known.filter((other) => other !== member && !other.isLearner && other.name !== '');

const hasOtherVoter = (member: EtcdMember, known: readonly EtcdMember[]): boolean =>
  otherVoters(member, known).length > 0;

/**
 * Builds `--initial-cluster` for a new member. It lists all members and uses this node's name for its own
 * URLs.
 */
function initialCluster(members: readonly EtcdMember[], node: string, self: Member): string {
  const own = peerUrls(self);
  return members
    .flatMap(({ name, peerURLs }) =>
      peerURLs.map((url) => `${own.includes(url) ? node : name || 'starting'}=${url}`),
    )
    .join(',');
}
