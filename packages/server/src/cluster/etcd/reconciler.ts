/**
 * Reconciles this node's etcd member with cluster.json: whether it votes, its addresses and the CAs that it
 * trusts. Each node manages its own member, and any node may remove the members of removed nodes. Every step
 * is idempotent, so the next run completes an interrupted one.
 */
import { existsSync, renameSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import type { NodeStore } from '../../config-store/config-store.ts';
import { EtcdClient, EtcdError } from '../../config-store/etcd/client.ts';
import { ownConnection } from '../../config-store/etcd-connection.ts';
import type { Logger } from '../../host/log.ts';
import type { NodeSettings } from '../../host/node-settings.ts';
import { nodeAddress } from '../../host/node-settings.ts';
import { clusterFiles, type DataPaths } from '../../host/paths.ts';
import { recordUnexpected } from '../../host/unexpected-errors.ts';
import { ownFeatures } from '../features.ts';
import { wasRemoved } from '../former-member.ts';
import { changeMembers, forgetMembers, setMember } from '../member-changes.ts';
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
import {
  clusterTls,
  isOwnAddress,
  ownAddresses,
  readIdentity,
  refreshCertificate,
  storeTrusted,
} from '../pki/cluster-certificates.ts';
import { readServedCertificate } from '../pki/served-certificate.ts';
import {
  anyMemberUsesSharedCa,
  forgetTrust,
  membersWithStaleTrust,
  RestartLock,
  reportTrust,
  sharedAuthorityKeyPath,
  sharedAuthorityPath,
  trustedAuthorities,
} from '../pki/trust.ts';
import { RestoredCluster } from '../restored-cluster.ts';
import { type EtcdMember, EtcdMembers } from './members.ts';
import type { EtcdProcess } from './process.ts';

/** Interval between periodic runs. */
const reconcileIntervalMs = 5000;
/** Interval for checking whether this node's etcd has exited, for example because the disk is full. */
const exitCheckIntervalMs = 500;
/** Maximum number of consecutive immediate restarts, so that a crash loop does not keep a CPU busy. */
const maxQuickRestarts = 30;
/** Uptime after which etcd counts as stable and the restart counter is reset. */
const stableUptimeSeconds = 10;
/**
 * Quick retries after a run that had to wait for another member. `time` is the delay in ms, and `most` is the
 * maximum number of retries.
 */
const quickRetry = { time: 1000, most: 30 };

/** How long the node's address must be missing from the host before the node announces a new address. */
const addressChangeDelayMs = 60_000;

/** Maximum time that this node waits for its turn to become a voter. Nodes that joined earlier go first. */
const voterWaitTimeoutMs = 60_000;

export interface EtcdReconcilerOptions {
  readonly store: NodeStore;
  readonly paths: DataPaths;
  readonly settings: Pick<NodeSettings, 'node' | 'listen' | 'port'>;
  readonly log: Logger;
}

interface ReconcileContext {
  readonly members: Members;
  /** This node's current state, which cluster.json may not reflect yet. */
  readonly self: Member;
}

export class EtcdReconciler {
  readonly restored: RestoredCluster;
  private readonly restartLock: RestartLock;
  private timer: NodeJS.Timeout | undefined;
  private exitCheckTimer: NodeJS.Timeout | undefined;
  private restarts = 0;
  private retryTimer: NodeJS.Timeout | undefined;
  private currentRun: Promise<void> | undefined;
  private isDue = false;
  /** True if the last run left work to do. */
  private isUnfinished = false;
  /** Number of consecutive unfinished runs. */
  private unfinished = 0;
  /** When the node's address in cluster.json was first found missing on this host. */
  private missingSince: number | undefined;
  /** When this node began waiting for earlier nodes to become voters. */
  private waitsSince: number | undefined;
  private stopWatch: (() => void) | undefined;

  constructor(
    private readonly parts: EtcdReconcilerOptions,
    private readonly etcd: EtcdProcess,
  ) {
    this.restartLock = new RestartLock(parts.store, parts.settings.node);
    this.restored = new RestoredCluster(parts, etcd, (endpoints) => this.waitForServing(endpoints));
  }

  open(): void {
    const trigger = () => void this.run();
    this.timer ??= setInterval(trigger, reconcileIntervalMs).unref();
    this.exitCheckTimer ??= setInterval(() => {
      if (this.etcd.age > stableUptimeSeconds) this.restarts = 0;
      else if (!this.currentRun && this.etcd.hasEnded && this.restarts++ < maxQuickRestarts) trigger();
    }, exitCheckIntervalMs).unref();
    // The prefix covers cluster.json and the status documents that the other nodes publish next to it.
    this.stopWatch ??= this.parts.store.watch('cluster', trigger);
    trigger();
  }

  close(): void {
    clearInterval(this.timer);
    clearInterval(this.exitCheckTimer);
    clearTimeout(this.retryTimer);
    this.timer = undefined;
    this.exitCheckTimer = undefined;
    this.stopWatch?.();
    this.stopWatch = undefined;
  }

  /**
   * Triggers reconciliation. Runs never overlap. A trigger during a run schedules one more run. If a run
   * fails, the next run retries its work.
   */
  run(): Promise<void> {
    this.isDue = true;
    this.currentRun ??= this.runWhileDue().finally(() => {
      this.currentRun = undefined;
      this.unfinished = this.isUnfinished ? this.unfinished + 1 : 0;
      clearTimeout(this.retryTimer);
      if (this.timer && this.isUnfinished && this.unfinished <= quickRetry.most)
        this.retryTimer = setTimeout(() => void this.run(), quickRetry.time).unref();
    });
    return this.currentRun;
  }

  private async runWhileDue(): Promise<void> {
    while (this.isDue) {
      this.isDue = false;
      this.isUnfinished = false;
      await this.runOnce().catch((error: unknown) => {
        this.isUnfinished = true;
        if (!(error instanceof RyokanError) && !(error instanceof EtcdError))
          recordUnexpected(error, 'the members of etcd');
        else
          this.parts.log.warn(
            { reason: messageOf(error) },
            'the members of etcd could not be brought up to date',
          );
      });
    }
  }

  private async runOnce(): Promise<void> {
    const { store, paths, settings } = this.parts;
    this.isDue ||= await this.restored.step();
    store.follow();
    const members = store.isClustered ? readMembers(store) : undefined;
    if (!members) return;
    const stored = allMembers(members).get(settings.node);
    if (store.removed !== undefined) {
      // This node is leaving, but keep its etcd running. It may be the only voter until another node is
      // promoted.
      if (stored) await this.etcd.resume(settings.node, stored);
      return;
    }
    if (!stored) return this.handleRemoval();
    const trusted = trustedAuthorities(store, members);
    if (trusted !== '') await storeTrusted(paths, trusted);
    const self = this.currentSelf(stored);
    const round = { members, self };
    const known = await this.knownMembers(round);
    if (!this.etcd.isRunning && this.etcd.hasData && (await this.hasChangedSince(members))) return;
    await this.announce(stored, self);
    await this.withMembers(async (etcd) => {
      // Change only one voter at a time. The next run sees the updated membership.
      if (await this.removeOthers(etcd, known, round)) return;
      await this.restartIfOutdated(etcd, known, round);
      await this.reconcileVote(etcd, known, round);
    });
    await this.connect(known, round);
    if (!this.etcd.isRunning || this.etcd.isUpToDate(self))
      await reportTrust(store, settings.node, trusted, existsSync(clusterFiles(paths).next));
    await this.settle(members);
    await this.restored.notifyNodes(members);
  }

  /**
   * Returns this node's member entry with its current addresses. The address in cluster.json may no longer
   * exist on the host.
   */
  private currentSelf(stored: Member): Member {
    const { settings, paths } = this.parts;
    const isWitness = stored.port === 0;
    const usual = nodeAddress(settings);
    if (isOwnAddress(stored.address)) this.missingSince = undefined;
    else this.missingSince ??= performance.now();
    // An interface that is briefly down or comes up late after boot does not count as an address change.
    const isGone =
      this.missingSince !== undefined && performance.now() - this.missingSince > addressChangeDelayMs;
    const hasMoved = isGone && ownAddresses().includes(usual) && usual !== stored.address1;
    return {
      ...stored,
      ...(hasMoved ? { address: usual } : {}),
      ...(isWitness
        ? {}
        : {
            port: settings.port,
            fingerprint: readServedCertificate(paths.pki).fingerprint,
            features: ownFeatures,
          }),
    };
  }

  /**
   * Lists the etcd members. The query needs quorum, so after a reboot this node's own member may have to be
   * started first.
   */
  private async knownMembers({ members, self }: ReconcileContext): Promise<EtcdMember[]> {
    const { store, settings, log } = this.parts;
    const isIdle = !this.etcd.isRunning && this.etcd.hasData;
    if (isIdle && votersOf(members).length === 1) await this.etcd.resume(settings.node, self);
    try {
      return await this.list(isIdle ? 1500 : undefined);
    } catch (error) {
      if (await wasRemoved(this.parts, members.nodes)) {
        await this.handleRemoval();
        throw error;
      }
      const listens = this.etcd.isUpToDate(self);
      if (this.etcd.isRunning && !listens) {
        // There is no quorum to lose, so restart without taking the restart lock.
        log.info({ address: self.address }, 'etcd starts again with other addresses or certificates');
        await this.etcd.restart(settings.node, self);
      } else await this.etcd.resume(settings.node, self);
      // etcd could not report its members' current addresses, so also try those in cluster.json.
      const own = this.etcd.isRunning ? clientUrls(self) : [];
      const voters = votersOf(members).flatMap((name) => allMembers(members).get(name) ?? []);
      const urls = [...new Set([...own, ...voters.flatMap(clientUrls)])];
      if (urls.some((url) => !store.endpoints.includes(url)))
        await this.connectTo([...new Set([...urls, ...store.endpoints])]);
      throw error;
    }
  }

  /**
   * Returns whether the membership changed while this node was down, and schedules another run if so. The
   * local etcd must not start with an outdated set of trusted CAs.
   */
  private async hasChangedSince({ version }: Members): Promise<boolean> {
    const { store, settings } = this.parts;
    // A commit returns only after the replica has caught up with all earlier changes.
    await store.commit([], [forgetTrust(settings.node)]);
    await reportTrust(store, settings.node, '', false);
    // Compare versions instead of checking `isDue`. The commits above set `isDue` even if the membership is
    // unchanged.
    const hasChanged = readMembers(store)?.version !== version;
    this.isDue ||= hasChanged;
    return hasChanged;
  }

  /** Publishes changes to this node's address, port or certificates in cluster.json. */
  private async announce(stored: Member, self: Member): Promise<void> {
    const { store, paths, settings } = this.parts;
    await refreshCertificate(paths, settings.node, [self.address, ...ownAddresses()]);
    const now = { ...self, authority: readIdentity(paths).authority };
    if (JSON.stringify(now) !== JSON.stringify({ ...stored, authority: stored.authority }))
      await changeMembers(store, (members) => setMember(members, settings.node, now));
  }

  /**
   * Removes an etcd member whose node has left or is leaving the cluster, provided that another voter exists.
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
      if (member && !member.leaving) continue;
      if (!hasOtherVoter(etcdMember, known)) continue;
      if (await this.expel(etcd, etcdMember, known)) this.isDue = true;
      // Another member is restarting. Keep this node's etcd running, because its vote may be needed for
      // quorum.
      else await this.etcd.resume(this.parts.settings.node, self);
      return true;
    }
    return false;
  }

  /**
   * Removes a member from etcd. Returns false if the removal must wait because another member is restarting.
   */
  private async expel(etcd: EtcdMembers, member: EtcdMember, known: readonly EtcdMember[]): Promise<boolean> {
    if (!(await this.restartLock.tryAcquire())) {
      this.isUnfinished = true;
      return false;
    }
    const others = otherVoters(member, known);
    const [next] = others;
    if (next) await etcd.transferLeadership(member.id, next.id);
    // Send the request to the remaining members. A response from the departing member would not prove that
    // the others have applied the removal. In a two-member cluster, a survivor that missed the removal would
    // wait forever for the other vote (etcd-io/etcd, issue 10563).
    const urls = others.flatMap(({ clientURLs }) => clientURLs);
    await this.withMembers((remaining) => remaining.remove(member.id), urls);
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
    if (!this.etcd.isRunning || this.etcd.isUpToDate(self)) return;
    const mine = known.find(({ name }) => name === settings.node);
    const urls = peerUrls(self);
    // etcd returns the URLs sorted.
    const hasOtherPeerUrls = mine?.peerURLs.join() !== [...urls].sort().join();
    if (mine && !mine.isLearner && hasOtherPeerUrls) await etcd.updatePeerUrls(mine.id, urls);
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
    await this.waitForServing(clientUrls(self));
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
      if (mine && !hasOtherVoter(mine, known)) return;
      if (mine && !(await this.expel(etcd, mine, known))) return;
      await this.etcd.discard();
    } else if (mine) {
      if (mine.name === '' && !this.etcd.isRunning && this.etcd.hasData) {
        // The member has lost its replicated data or has data from an earlier membership. The next run adds
        // it again from scratch.
        await etcd.remove(mine.id);
        await this.etcd.discard();
        this.isDue = true;
        return;
      }
      await this.etcd.resume(node, self, initialCluster(known, node, self));
      if (!mine.isLearner) return;
      this.isUnfinished = true;
      if (mine.name !== '') await etcd.promote(mine.id);
    } else {
      this.isUnfinished = true;
      if (known.some(({ isLearner }) => isLearner) || !this.isNext(known, members)) return;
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

  /** Points the store at the voting members, with this node's own member first. */
  private async connect(known: readonly EtcdMember[], { self }: ReconcileContext): Promise<void> {
    const urls = known.filter(({ isLearner }) => !isLearner).flatMap(({ clientURLs }) => clientURLs);
    const own = clientUrls(self);
    const rank = (url: string) => (own.includes(url) ? 0 : 1);
    const endpoints = urls.sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1));
    if (endpoints.length > 0) await this.connectTo(endpoints);
  }

  private connectTo(endpoints: readonly string[]): Promise<void> {
    return this.parts.store.connect(ownConnection(this.parts.paths, endpoints));
  }

  /** Completes changes that involve all members, such as node removal and CA migration. */
  private async settle(members: Members): Promise<void> {
    const { store, paths } = this.parts;
    const leaving = Object.keys(members.nodes).filter((name) => members.nodes[name]?.leaving);
    if (leaving.length > 0) {
      const known = await this.list();
      const gone = leaving.filter((name) => !known.some((member) => member.name === name));
      if (gone.length > 0) await forgetMembers(store, gone);
    }
    if (membersWithStaleTrust(store, members).length > 0) return;
    // All members now trust this node's own CA.
    const { next, cert } = clusterFiles(paths);
    if (existsSync(next)) {
      renameSync(next, cert);
      this.isDue = true;
    } else if (store.get(sharedAuthorityPath) && !anyMemberUsesSharedCa(store))
      await store.commit(
        [],
        [sharedAuthorityPath, sharedAuthorityKeyPath].map((path) => ({ path, text: null })),
      );
  }

  private async handleRemoval(): Promise<void> {
    this.parts.log.warn('this node was removed from its cluster');
    await this.parts.store.setRemoved(true);
    await this.etcd.discard();
  }

  list(timeoutMs?: number): Promise<EtcdMember[]> {
    return this.withMembers((etcd) => etcd.list(timeoutMs));
  }

  async withMembers<Result>(
    work: (etcd: EtcdMembers) => Promise<Result>,
    endpoints = this.parts.store.endpoints,
  ): Promise<Result> {
    const client = new EtcdClient(endpoints, clusterTls(this.parts.paths));
    try {
      return await work(new EtcdMembers(client));
    } finally {
      client.close();
    }
  }

  /** Waits until a member at one of `endpoints` responds and has quorum. */
  async waitForServing(endpoints: readonly string[], timeoutMs = 20_000): Promise<void> {
    const client = new EtcdClient(endpoints, clusterTls(this.parts.paths));
    try {
      for (const end = Date.now() + timeoutMs; ; await sleep(50)) {
        const memberList = await new EtcdMembers(client).list().catch((error: unknown) => {
          if (Date.now() > end || !this.etcd.isRunning) throw error;
          return undefined;
        });
        if (memberList) return;
      }
    } finally {
      client.close();
    }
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
