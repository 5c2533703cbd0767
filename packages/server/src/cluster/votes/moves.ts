/**
 * Decides when a vote moves to another node. A move is one compare-and-set of cluster.json, so it needs the quorum.
 * The reconcilers then change the etcd members one at a time (etcd/voter-changes.ts).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { Logger } from '../../host/log.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { changeMembers } from '../member-changes.ts';
import { type Member, type Members, voteCandidates, votersOf } from '../members-document.ts';
import { spareNodes, withVotesMoved } from './order.ts';

export const voteCheckIntervalMs = 10_000;
/** Consecutive checks after which a silent voter is replaced. Five minutes outlast the reset of a fenced node. */
export const checksUntilDead = 30;
/** Consecutive checks after which the first of two nodes takes the only vote back. */
export const checksUntilStable = 12;
/** A shutdown continues after this time, whether or not the vote has moved. */
const handoverTimeoutMs = 60_000;

export interface EtcdVoter {
  readonly name: string;
  readonly responds: boolean;
}

export interface VoteMovesParts {
  readonly node: string;
  readonly store: ConfigStore;
  readonly log: Pick<Logger, 'info' | 'warn'>;
  members(): Members | undefined;
  /** Rejects without quorum. */
  etcdVoters(): Promise<readonly EtcdVoter[]>;
  daemonResponds(node: Member): Promise<boolean>;
  isQuorumLost(): boolean;
  /** Waits for a run of this node's reconciler. */
  reconcile(): Promise<void>;
}

export class VoteMoves {
  /** Set from the announcement of a shutdown until it is canceled. */
  private shutdown: { readonly canceled: AbortController; readonly handover: Promise<void> } | undefined;
  private silentChecks = new Map<string, number>();
  private stableChecks = 0;

  constructor(private readonly parts: VoteMovesParts) {}

  /** Hands this node's vote to a spare node if that is safe. Returns false if it takes longer than `timeoutMs`. */
  async announceShutdown(
    ending: 'reboot' | 'poweroff' | 'cluster' | 'none',
    timeoutMs: number,
  ): Promise<boolean> {
    if (ending === 'none') {
      this.shutdown?.canceled.abort();
      this.shutdown = undefined;
      return true;
    }
    const canceled = new AbortController();
    // A cluster shutdown is announced again as 'poweroff', when no node is left to take the vote.
    this.shutdown ??= {
      canceled,
      handover: ending === 'cluster' ? Promise.resolve() : this.handOver(canceled.signal),
    };
    return Promise.race([this.shutdown.handover.then(() => true), sleep(timeoutMs, false, { ref: false })]);
  }

  private async handOver(canceled: AbortSignal): Promise<void> {
    let reason: string | undefined;
    const isDone = async () =>
      canceled.aborted ||
      this.parts.isQuorumLost() ||
      this.advanceHandover().catch((error: unknown) => {
        reason = messageOf(error);
        return false;
      });
    if (!(await waitUntil(isDone, { intervalMs: 500, timeoutMs: handoverTimeoutMs })))
      this.parts.log.warn({ reason }, 'the vote of this node was not handed over in time');
  }

  /** Returns true if the vote has moved or cannot move. */
  private async advanceHandover(): Promise<boolean> {
    const { node } = this.parts;
    const before = this.parts.members();
    if (!before || spareNodes(before).length === 0) return true;
    await this.setStopping(before, true);
    const members = this.parts.members() ?? before;
    const voters = votersOf(members);
    const actual = await this.parts.etcdVoters();
    if (!voters.includes(node) && !actual.some(({ name }) => name === node)) {
      // The reconciler still has to release the restart lock and discard the member's data.
      await this.parts.reconcile();
      return true;
    }
    // etcd adds no member while a voter is down. This node's own member stops when it has been removed.
    if (actual.some(({ name, responds }) => !responds && name !== node)) return true;
    const joining = voters.filter((voter) => !actual.some(({ name }) => name === voter));
    if (joining.length > 0 || actual.length > voters.length)
      return (await this.responding(members, joining)).length < joining.length;
    const [successor] = await this.successors(members);
    if (successor === undefined) return true;
    await this.move(members, [node], [successor]);
    return false;
  }

  /** Must be called every `voteCheckIntervalMs`. Time without quorum restarts the counts. */
  async check(): Promise<void> {
    const { silentChecks, stableChecks } = this;
    this.silentChecks = new Map();
    this.stableChecks = 0;
    const members = this.parts.members();
    if (!members || this.shutdown || this.parts.isQuorumLost()) return;
    await this.setStopping(members, false);
    if (spareNodes(members).length === 0) return;
    const actual = await this.parts.etcdVoters();
    const isVoting = (voter: string) => actual.some(({ name, responds }) => name === voter && responds);
    const silent = votersOf(members).filter((name) => !isVoting(name));
    this.silentChecks = new Map(silent.map((name) => [name, (silentChecks.get(name) ?? 0) + 1]));
    this.stableChecks = silent.length === 0 ? stableChecks + 1 : 0;
    // Only voters judge. Otherwise two nodes that cannot reach each other would keep taking each other's vote.
    if (isVoting(this.parts.node)) await this.replaceDead(members, silent);
    else if (this.stableChecks >= checksUntilStable) await this.reclaimOnlyVote(members);
  }

  /** Replaces all silent voters or none, because etcd adds no member while any voter is down. */
  private async replaceDead(members: Members, silent: readonly string[]): Promise<void> {
    const isDeadNode = (name: string) =>
      members.nodes[name] && (this.silentChecks.get(name) ?? 0) >= checksUntilDead;
    if (silent.length === 0 || !silent.every(isDeadNode)) return;
    const successors = await this.successors(members);
    if (successors.length >= silent.length)
      await this.move(members, silent, successors.slice(0, silent.length));
  }

  /** Administrators of two nodes rely on knowing which one may fail. In larger clusters, a vote stays where it is. */
  private async reclaimOnlyVote(members: Members): Promise<void> {
    const { node } = this.parts;
    const voters = votersOf(members);
    if (voters.length > 1 || voteCandidates({ ...members, voteOrder: [] })[0] !== node) return;
    if (voters.some((name) => members.stopping?.includes(name))) return;
    if ((await this.responding(members, voters)).length > 0 && !this.shutdown)
      await this.move(members, voters, [node]);
  }

  private successors(members: Members): Promise<string[]> {
    return this.responding(
      members,
      spareNodes(members).filter((name) => !members.stopping?.includes(name)),
    );
  }

  private async responding({ nodes }: Members, names: readonly string[]): Promise<string[]> {
    const responses = await Promise.all(
      names.map((name) => nodes[name] && this.parts.daemonResponds(nodes[name])),
    );
    return names.filter((_name, index) => responses[index]);
  }

  /** Does nothing if cluster.json has changed since the decision. */
  private async move(seen: Members, from: readonly string[], to: readonly string[]): Promise<void> {
    this.parts.log.info({ from, to }, 'moving votes to other nodes');
    await changeMembers(this.parts.store, (now) =>
      now.version === seen.version ? withVotesMoved(now, from, to) : now,
    );
  }

  private async setStopping({ stopping = [] }: Members, isStopping: boolean): Promise<void> {
    const { node, store } = this.parts;
    if (stopping.includes(node) === isStopping) return;
    await changeMembers(store, (now) => {
      const others = (now.stopping ?? []).filter((name) => name !== node && now.nodes[name]);
      return { ...now, stopping: isStopping ? [...others, node] : others };
    });
  }
}
