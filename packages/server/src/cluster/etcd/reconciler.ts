/**
 * Reconciles this node's etcd member with cluster.json: whether it votes, its addresses and the CAs that it
 * trusts. Each node manages its own member, and any node may remove the members of removed nodes. Every step
 * is idempotent, so the next run completes an interrupted one.
 */

import { existsSync, renameSync } from 'node:fs';
import { EtcdClient } from '../../config-store/etcd/client.ts';
import { ownConnection } from '../../config-store/etcd-connection.ts';
import { nodeAddress } from '../../host/node-settings.ts';
import { clusterFiles } from '../../host/paths.ts';
import { type Deadline, deadline } from '../../util/deadline.ts';
import { retryWhile } from '../../util/wait-until.ts';
import { ownFeatures } from '../features.ts';
import { wasRemoved } from '../former-member.ts';
import {
  endRenumberingIfRecorded,
  RenumberingProxy,
  renumbered,
  renumberingFile,
} from '../links/renumbering.ts';
import { changeMembers, forgetMembers, setMember } from '../member-changes.ts';
import {
  addressesOf,
  allMembers,
  clientUrls,
  type Member,
  type Members,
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
  reportTrust,
  sharedAuthorityKeyPath,
  sharedAuthorityPath,
  trustedAuthorities,
} from '../pki/trust.ts';
import { RestoredCluster } from '../restored-cluster.ts';
import type { EtcdVoter } from '../votes/moves.ts';
import { spareNodes } from '../votes/order.ts';
import { respondingUrls } from './member-probe.ts';
import { type EtcdMember, EtcdMembers } from './members.ts';
import type { EtcdProcess } from './process.ts';
import { ReconcileLoop } from './reconcile-loop.ts';
import type { EtcdReconcilerOptions } from './reconciler-options.ts';
import { type ReconcileContext, VoterChanges } from './voter-changes.ts';

/** How long the node's address must be missing from the host before the node announces a new address. */
const addressChangeDelayMs = 60_000;

export class EtcdReconciler {
  readonly restored: RestoredCluster;
  readonly loop: ReconcileLoop;
  private readonly voters: VoterChanges;
  private readonly proxy = new RenumberingProxy();
  /** When the node's address in cluster.json was first found missing on this host. */
  private missingSince: number | undefined;

  constructor(
    private readonly parts: EtcdReconcilerOptions,
    private readonly etcd: EtcdProcess,
  ) {
    this.loop = new ReconcileLoop(parts, etcd, () => this.runOnce());
    this.voters = new VoterChanges(parts, etcd, this);
    this.restored = new RestoredCluster(parts, etcd, (endpoints) => this.waitForServing(endpoints));
  }

  private async runOnce(): Promise<void> {
    const { store, paths, settings } = this.parts;
    if (await this.restored.step()) this.loop.isDue = true;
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
    const self = this.currentSelf(await this.applyRenumbering(stored, members));
    const round = { members, self };
    const known = await this.knownMembers(round);
    if (!this.etcd.isRunning && this.etcd.hasData && (await this.hasChangedSince(members))) return;
    await this.announce(stored, self);
    // A node that gives up the only vote must know its successor first.
    if (members.voteOrder) await this.connect(known, round);
    await this.withMembers((etcd) => this.voters.reconcile(etcd, known, round));
    await this.connect(known, round);
    if (!this.etcd.isRunning || this.etcd.isUpToDate(self))
      await reportTrust(store, settings.node, trusted, existsSync(clusterFiles(paths).next));
    await endRenumberingIfRecorded(
      paths,
      members,
      known.flatMap(({ peerURLs }) => peerURLs),
    );
    await this.settle(members);
    await this.restored.notifyNodes(members);
  }

  /** Returns this node's entry with the addresses that `pvecm renumber` has given it. */
  private async applyRenumbering(stored: Member, members: Members): Promise<Member> {
    const { paths, settings, log } = this.parts;
    const renumbering = renumberingFile.read(paths);
    // The port may be in use. etcd must run in any case, because the other members can still dial it.
    await this.proxy
      .update(renumbering, members)
      .catch((err: unknown) => log.warn({ err }, 'the proxy for changed addresses did not start'));
    if (!renumbering) return stored;
    const self = renumbered(stored, renumbering);
    // The other members verify the certificate against the address that they believe they are dialing.
    const own = Object.entries(renumbering.changes).filter(([, to]) => addressesOf(self).includes(to));
    await refreshCertificate(paths, settings.node, [...own.flat(), ...addressesOf(self), ...ownAddresses()]);
    return self;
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
      return await this.list(isIdle ? deadline(1500, 'cpu') : undefined);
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
      const renumbering = renumberingFile.read(this.parts.paths);
      const urlsOf = (member: Member) => clientUrls(renumbered(member, renumbering));
      // The votes may have moved while this node was away.
      const spares = spareNodes(members).flatMap((name) => members.nodes[name] ?? []);
      const successors = await respondingUrls(this.parts.paths, spares.flatMap(urlsOf));
      const urls = [...new Set([...own, ...successors, ...voters.flatMap(urlsOf)])];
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
    this.loop.isDue ||= hasChanged;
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
      this.loop.isDue = true;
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

  list(timeout?: Deadline): Promise<EtcdMember[]> {
    return this.withMembers((etcd) => etcd.list(timeout));
  }

  async probeVoters(): Promise<EtcdVoter[]> {
    const voters = (await this.list()).filter(({ isLearner }) => !isLearner);
    const urls = await respondingUrls(
      this.parts.paths,
      voters.flatMap(({ clientURLs }) => clientURLs),
    );
    return voters.map(({ name, clientURLs }) => ({
      name,
      responds: clientURLs.some((url) => urls.includes(url)),
    }));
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
      const list = () => new EtcdMembers(client).list();
      await retryWhile(() => this.etcd.isRunning, list, { intervalMs: 50, timeoutMs });
    } finally {
      client.close();
    }
  }
}
