/**
 * Keeps this node's member of etcd as cluster.json wants it: whether it has a vote, where it answers, whom it trusts. Each node
 * looks after its own member, and all look after those of nodes that were removed. Every step can be repeated, so an
 * interrupted one is completed by the next round.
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
import type { DataPaths } from '../../host/paths.ts';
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
  clusterFiles,
  clusterTls,
  isOwnAddress,
  ownAddresses,
  readIdentity,
  refreshCertificate,
  storeTrusted,
} from '../pki/cluster-certificates.ts';
import { readNodeCertificate } from '../pki/node-certificate.ts';
import {
  forgetTrust,
  notUpToDate,
  RestartTurn,
  reportTrust,
  sharedAuthorityKeyPath,
  sharedAuthorityPath,
  trustedAuthorities,
  usesShared,
} from '../pki/trust.ts';
import { RestoredCluster } from '../restored-cluster.ts';
import { type EtcdMember, EtcdMembers } from './members.ts';
import type { EtcdProcess } from './process.ts';

/** Between two rounds without a reason (ms). */
const roundEvery = 5000;
/** Between two looks whether this node's etcd has ended, as with a full disk (ms). */
const lookEvery = 500;
/** So often in a row it is started again at once; one that cannot run would keep a processor busy. */
const quickRestarts = 30;
/** Seconds after which it counts as running. */
const steadyAfter = 10;
/** Between rounds that left something to do, which waits for another member: so long (ms), and so often. */
const soon = { time: 1000, most: 30 };

/** Milliseconds for which an address must be missing before the node gives another one to the others. */
const moveAfter = 60_000;

/** Milliseconds for which a node waits until those that joined before it have their vote. */
const headStart = 60_000;

export interface RoundParts {
  readonly store: NodeStore;
  readonly paths: DataPaths;
  readonly settings: Pick<NodeSettings, 'node' | 'listen' | 'port'>;
  readonly log: Logger;
}

interface Round {
  readonly members: Members;
  /** This node as it is now, which cluster.json may not know yet. */
  readonly self: Member;
}

export class EtcdRounds {
  readonly restored: RestoredCluster;
  private readonly turn: RestartTurn;
  private timer: NodeJS.Timeout | undefined;
  private lookOut: NodeJS.Timeout | undefined;
  private restarts = 0;
  private nextSoon: NodeJS.Timeout | undefined;
  private round: Promise<void> | undefined;
  private isDue = false;
  /** The last round has left something to do. */
  private isUnfinished = false;
  /** Such rounds in a row. */
  private unfinished = 0;
  /** Since when this machine lacks the address that the others know. */
  private missingSince: number | undefined;
  /** Since when this node lets earlier ones get their vote first. */
  private waitsSince: number | undefined;
  private stopWatch: (() => void) | undefined;

  constructor(
    private readonly parts: RoundParts,
    private readonly etcd: EtcdProcess,
  ) {
    this.turn = new RestartTurn(parts.store, parts.settings.node);
    this.restored = new RestoredCluster(parts, etcd, (endpoints) => this.untilServing(endpoints));
  }

  open(): void {
    const look = () => void this.run();
    this.timer ??= setInterval(look, roundEvery).unref();
    this.lookOut ??= setInterval(() => {
      if (this.etcd.age > steadyAfter) this.restarts = 0;
      else if (!this.round && this.etcd.hasEnded && this.restarts++ < quickRestarts) look();
    }, lookEvery).unref();
    // cluster.json, and what the others say of themselves beside it.
    this.stopWatch ??= this.parts.store.watch('cluster', look);
    look();
  }

  close(): void {
    clearInterval(this.timer);
    clearInterval(this.lookOut);
    clearTimeout(this.nextSoon);
    this.timer = undefined;
    this.lookOut = undefined;
    this.stopWatch?.();
    this.stopWatch = undefined;
  }

  /** One round at a time; a failed one is repeated by the next. What changed during one calls for another. */
  run(): Promise<void> {
    this.isDue = true;
    this.round ??= this.runWhileDue().finally(() => {
      this.round = undefined;
      this.unfinished = this.isUnfinished ? this.unfinished + 1 : 0;
      clearTimeout(this.nextSoon);
      if (this.timer && this.isUnfinished && this.unfinished <= soon.most)
        this.nextSoon = setTimeout(() => void this.run(), soon.time).unref();
    });
    return this.round;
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
      // It is leaving, and may have the only vote until another node has one.
      if (stored) await this.etcd.resume(settings.node, stored);
      return;
    }
    if (!stored) return this.becomeFormer();
    const trusted = trustedAuthorities(store, members);
    if (trusted !== '') await storeTrusted(paths, trusted);
    const self = this.present(stored);
    const round = { members, self };
    const known = await this.knownMembers(round);
    if (!this.etcd.isRunning && this.etcd.hasData && (await this.hasChangedSince(members))) return;
    await this.announce(stored, self);
    await this.withMembers(async (etcd) => {
      // One vote changes at a time: the next round knows who is left.
      if (await this.removeOthers(etcd, known, round)) return;
      await this.renew(etcd, known, round);
      await this.keepVote(etcd, known, round);
    });
    await this.connect(known, round);
    if (!this.etcd.isRunning || this.etcd.isUpToDate(self))
      await reportTrust(store, settings.node, trusted, existsSync(clusterFiles(paths).next));
    await this.settle(members);
    await this.restored.tell(members);
  }

  /** This node with the addresses that it has now: the one in cluster.json may have gone from the machine. */
  private present(stored: Member): Member {
    const { settings, paths } = this.parts;
    const isWitness = stored.port === 0;
    const usual = nodeAddress(settings);
    if (isOwnAddress(stored.address)) this.missingSince = undefined;
    else this.missingSince ??= performance.now();
    // An interface that is down for a moment, or comes up late after a boot, is no move.
    const isGone = this.missingSince !== undefined && performance.now() - this.missingSince > moveAfter;
    const hasMoved = isGone && ownAddresses().includes(usual) && usual !== stored.address1;
    return {
      ...stored,
      ...(hasMoved ? { address: usual } : {}),
      ...(isWitness
        ? {}
        : {
            port: settings.port,
            fingerprint: readNodeCertificate(paths.pki).fingerprint,
            features: ownFeatures,
          }),
    };
  }

  /** etcd's members. After a boot this node's own may be needed for the quorum that the question asks for. */
  private async knownMembers({ members, self }: Round): Promise<EtcdMember[]> {
    const { store, settings, log } = this.parts;
    const isIdle = !this.etcd.isRunning && this.etcd.hasData;
    if (isIdle && votersOf(members).length === 1) await this.etcd.resume(settings.node, self);
    try {
      return await this.list(isIdle ? 1500 : undefined);
    } catch (error) {
      if (await wasRemoved(this.parts, members.nodes)) {
        await this.becomeFormer();
        throw error;
      }
      const listens = this.etcd.isUpToDate(self);
      if (this.etcd.isRunning && !listens) {
        // Nobody can lose a quorum that is not there.
        log.info({ address: self.address }, 'etcd starts again with other addresses or certificates');
        await this.etcd.restart(settings.node, self);
      } else await this.etcd.resume(settings.node, self);
      // etcd could not say yet where its members are now; cluster.json may.
      const own = this.etcd.isRunning ? clientUrls(self) : [];
      const voters = votersOf(members).flatMap((name) => allMembers(members).get(name) ?? []);
      const urls = [...new Set([...own, ...voters.flatMap(clientUrls)])];
      if (urls.some((url) => !store.endpoints.includes(url)))
        await this.connectTo([...new Set([...urls, ...store.endpoints])]);
      throw error;
    }
  }

  /**
   * Whether the others have changed the members while this node was off; another round follows then. Its etcd must not start with the
   * trust of that time.
   */
  private async hasChangedSince({ version }: Members): Promise<boolean> {
    const { store, settings } = this.parts;
    // A commit returns when the copy has everything before it.
    await store.commit([], [forgetTrust(settings.node)]);
    await reportTrust(store, settings.node, '', false);
    // These commits ask for another round themselves, which says nothing of the members.
    const hasChanged = readMembers(store)?.version !== version;
    this.isDue ||= hasChanged;
    return hasChanged;
  }

  /** Tells the others what has changed about this node: address, port, certificates. */
  private async announce(stored: Member, self: Member): Promise<void> {
    const { store, paths, settings } = this.parts;
    await refreshCertificate(paths, settings.node, [self.address, ...ownAddresses()]);
    const now = { ...self, authority: readIdentity(paths).authority };
    if (JSON.stringify(now) !== JSON.stringify({ ...stored, authority: stored.authority }))
      await changeMembers(store, (members) => setMember(members, settings.node, now));
  }

  /**
   * Takes those out that are no members of the cluster any more, or that leave it once another one has their vote. True when there was
   * one.
   */
  private async removeOthers(
    etcd: EtcdMembers,
    known: readonly EtcdMember[],
    { members, self }: Round,
  ): Promise<boolean> {
    const all = allMembers(members);
    for (const one of known) {
      const member = memberOf(one, all);
      if (member && !member.leaving) continue;
      if (!hasVoterBeside(one, known)) continue;
      if (await this.expel(etcd, one, known)) this.isDue = true;
      // The member that starts anew may need the vote of this one.
      else await this.etcd.resume(this.parts.settings.node, self);
      return true;
    }
    return false;
  }

  /** Takes a member out of etcd; false: another one is starting anew, and this has to wait. */
  private async expel(etcd: EtcdMembers, one: EtcdMember, known: readonly EtcdMember[]): Promise<boolean> {
    if (!(await this.turn.take())) {
      this.isUnfinished = true;
      return false;
    }
    const others = votersBeside(one, known);
    const [next] = others;
    if (next) await etcd.handOver(one.id, next.id);
    // An answer of the one that goes would say nothing of the others. When one of two is left, it has to know, or it would wait for the
    // vote of the other for ever (etcd-io/etcd, issue 10563).
    const urls = others.flatMap(({ clientURLs }) => clientURLs);
    await this.withMembers((remaining) => remaining.remove(one.id), urls);
    await this.turn.end();
    return true;
  }

  /** Starts this node's member again when it has to answer elsewhere or to trust others; the rest of them goes on meanwhile. */
  private async renew(
    etcd: EtcdMembers,
    known: readonly EtcdMember[],
    { members, self }: Round,
  ): Promise<void> {
    const { settings, log } = this.parts;
    const isSettled = this.etcd.isUpToDate(self) || !(this.etcd.isRunning || this.etcd.hasData);
    if (this.turn.isMine && isSettled) await this.turn.end();
    if (!this.etcd.isRunning || this.etcd.isUpToDate(self)) return;
    const mine = known.find(({ name }) => name === settings.node);
    const urls = peerUrls(self);
    // etcd sorts them.
    const isElsewhere = mine?.peerURLs.join() !== [...urls].sort().join();
    if (mine && !mine.isLearner && isElsewhere) await etcd.move(mine.id, urls);
    const others = known.filter((one) => one !== mine && !one.isLearner && one.name !== '');
    const isAlone = others.length === 0 || self.leaving !== undefined;
    if (!isAlone && !(await this.turn.take())) return;
    // Where the only vote is going to be, the others have to read before it goes.
    if (mine && isElsewhere && others.length === 0) await sleep(1000);
    const next = others.find(({ name }) => allMembers(members).has(name));
    if (mine && next) await etcd.handOver(mine.id, next.id);
    log.info('etcd starts again with other addresses or certificates');
    await this.etcd.restart(settings.node, self);
    await this.untilServing(clientUrls(self));
    await this.turn.end();
  }

  private async keepVote(
    etcd: EtcdMembers,
    known: readonly EtcdMember[],
    { members, self }: Round,
  ): Promise<void> {
    const { node } = this.parts.settings;
    const mine = known.find((one) => memberOf(one, new Map([[node, self]])));
    if (!votersOf(members).includes(node)) {
      if (mine && !hasVoterBeside(mine, known)) return;
      if (mine && !(await this.expel(etcd, mine, known))) return;
      await this.etcd.discard();
    } else if (mine) {
      if (mine.name === '' && !this.etcd.isRunning && this.etcd.hasData) {
        // It has lost what it has received, or has data of an earlier membership; the next round begins anew.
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

  /** Nodes that joined before it get their vote first, unless they are off for long. */
  private isNext(known: readonly EtcdMember[], members: Members): boolean {
    this.waitsSince ??= performance.now();
    const isNext =
      isNextVoter(this.parts.settings.node, members, known) ||
      performance.now() - this.waitsSince > headStart;
    if (isNext) this.waitsSince = undefined;
    return isNext;
  }

  /** Commits go to this node's own member first, and to those that vote. */
  private async connect(known: readonly EtcdMember[], { self }: Round): Promise<void> {
    const urls = known.filter(({ isLearner }) => !isLearner).flatMap(({ clientURLs }) => clientURLs);
    const own = clientUrls(self);
    const rank = (url: string) => (own.includes(url) ? 0 : 1);
    const endpoints = urls.sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1));
    if (endpoints.length > 0) await this.connectTo(endpoints);
  }

  private connectTo(endpoints: readonly string[]): Promise<void> {
    return this.parts.store.connect(ownConnection(this.parts.paths, endpoints));
  }

  /** The last steps of changes that all members take part in. */
  private async settle(members: Members): Promise<void> {
    const { store, paths } = this.parts;
    const leaving = Object.keys(members.nodes).filter((name) => members.nodes[name]?.leaving);
    if (leaving.length > 0) {
      const known = await this.list();
      const gone = leaving.filter((name) => !known.some((one) => one.name === name));
      if (gone.length > 0) await forgetMembers(store, gone);
    }
    if (notUpToDate(store, members).length > 0) return;
    // Everybody trusts this node's own authority by now.
    const { next, cert } = clusterFiles(paths);
    if (existsSync(next)) {
      renameSync(next, cert);
      this.isDue = true;
    } else if (store.get(sharedAuthorityPath) && !usesShared(store))
      await store.commit(
        [],
        [sharedAuthorityPath, sharedAuthorityKeyPath].map((path) => ({ path, text: null })),
      );
  }

  private async becomeFormer(): Promise<void> {
    this.parts.log.warn('this node was removed from its cluster');
    await this.parts.store.setRemoved(true);
    await this.etcd.discard();
  }

  list(patience?: number): Promise<EtcdMember[]> {
    return this.withMembers((etcd) => etcd.list(patience));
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

  /** Until a member of etcd answers there with a majority behind it. */
  async untilServing(endpoints: readonly string[], patience = 20_000): Promise<void> {
    const client = new EtcdClient(endpoints, clusterTls(this.parts.paths));
    try {
      for (const end = Date.now() + patience; ; await sleep(50)) {
        const answer = await new EtcdMembers(client).list().catch((error: unknown) => {
          if (Date.now() > end || !this.etcd.isRunning) throw error;
          return undefined;
        });
        if (answer) return;
      }
    } finally {
      client.close();
    }
  }
}

/** What cluster.json has of a member of etcd, which has no name until it has started for the first time. */
function memberOf(one: EtcdMember, members: ReadonlyMap<string, Member>): Member | undefined {
  if (one.name !== '') return members.get(one.name);
  return [...members.values()].find((member) => peerUrls(member).some((url) => one.peerURLs.includes(url)));
}

const votersBeside = (one: EtcdMember, known: readonly EtcdMember[]): EtcdMember[] =>
  known.filter((other) => other !== one && !other.isLearner && other.name !== '');

const hasVoterBeside = (one: EtcdMember, known: readonly EtcdMember[]): boolean =>
  votersBeside(one, known).length > 0;

/** The first argument of a new member's etcd: it names all members, and itself by its own name. */
function initialCluster(members: readonly EtcdMember[], node: string, self: Member): string {
  const own = peerUrls(self);
  return members
    .flatMap(({ name, peerURLs }) =>
      peerURLs.map((url) => `${own.includes(url) ? node : name || 'starting'}=${url}`),
    )
    .join(',');
}
