/**
 * Manages this node's cluster membership: creating a cluster, admitting other nodes, joining and leaving.
 * etcd membership is derived from cluster.json (cluster/etcd/reconciler.ts), so the reconciler or a repeated
 * call completes any interrupted step.
 */

import { rm } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { documentsWhere } from '../config-store/catalog/catalog.ts';
import { ownConnection } from '../config-store/etcd-connection.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { every, type Periodic } from '../host/every.ts';
import type { NodeAddress } from '../host/net/peer-https-agent.ts';
import { clusterFiles } from '../host/paths.ts';
import { waitUntil } from '../util/wait-until.ts';
import { type Admission, type Applicant, admitMember, waitForTrust } from './admission.ts';
import type { MemberAddress } from './etcd/health.ts';
import { LinkWatch } from './etcd/link-watch.ts';
import { memberAddresses } from './etcd/maintenance.ts';
import type { EtcdMember } from './etcd/members.ts';
import { EtcdProcess, type Links } from './etcd/process.ts';
import { QuorumProbe } from './etcd/quorum-probe.ts';
import { EtcdReconciler } from './etcd/reconciler.ts';
import type { EtcdReconcilerOptions } from './etcd/reconciler-options.ts';
import { isFormerMember, nodeResponds } from './former-member.ts';
import { withCluster } from './join-documents.ts';
import { askToRemove, detachFromCluster, type LeaveOptions } from './leave.ts';
import { LinkMonitor, linkProbeIntervalMs } from './links/monitor.ts';
import { renumberingFile } from './links/renumbering.ts';
import { changeMembers, markLeaving, setMember } from './member-changes.ts';
import {
  addressesOf,
  allMembers,
  clientUrls,
  type Member,
  type Members,
  membersPath,
  membersText,
  peerUrls,
  readMembers,
} from './members-document.ts';
import {
  clusterTls,
  issueNodeCertificate,
  makeIdentity,
  ownAddresses,
  removeIdentity,
  storeTrusted,
} from './pki/cluster-certificates.ts';
import { membersWithStaleTrust } from './pki/trust.ts';
import { quorumLoss } from './quorum.ts';
import { VoteMoves, voteCheckIntervalMs } from './votes/moves.ts';

/** The addresses, port and fingerprint that a node advertises. */
export type Self = Links & Pick<Member, 'port' | 'fingerprint'>;

/** How long the caller waits for a removal. The removal continues after the timeout. */
const removalTimeoutMs = 25_000;

export class Membership {
  readonly links: LinkMonitor;
  readonly votes: VoteMoves;
  private timers: Periodic[] = [];
  private readonly etcd: EtcdProcess;
  private readonly reconciler: EtcdReconciler;
  private readonly quorumProbe: QuorumProbe;
  private readonly linkWatch: LinkWatch;

  constructor(private readonly parts: EtcdReconcilerOptions) {
    this.etcd = new EtcdProcess(parts.paths);
    this.reconciler = new EtcdReconciler(parts, this.etcd);
    this.quorumProbe = new QuorumProbe(parts);
    this.linkWatch = new LinkWatch(parts);
    this.links = new LinkMonitor(parts.settings.node);
    this.votes = new VoteMoves({
      ...parts,
      node: parts.settings.node,
      members: () => (this.removed === undefined ? this.members : undefined),
      etcdVoters: () => this.reconciler.probeVoters(),
      daemonResponds: nodeResponds,
      isQuorumLost: () => quorumLoss(parts.paths) !== undefined,
      reconcile: () => this.reconciler.loop.run(),
    });
  }

  get members(): Members | undefined {
    return this.parts.store.isClustered ? readMembers(this.parts.store) : undefined;
  }

  /** When this node was removed from the cluster, in seconds since the epoch. */
  get removed(): number | undefined {
    return this.parts.store.removed;
  }

  /** Waits until this node has every config change that the cluster has committed. Rejects without quorum. */
  catchUp(): Promise<void> {
    return this.parts.store.catchUp();
  }

  /** Starts reconciling the etcd membership with cluster.json. */
  open(): void {
    this.reconciler.loop.open();
    this.linkWatch.open();
    const { log } = this.parts;
    this.timers.push(
      every('the check of the votes', voteCheckIntervalMs, () => this.votes.check(), { log, level: 'warn' }),
      every('the probes of the cluster links', linkProbeIntervalMs, () => this.links.probe(this.members), {
        log,
      }),
    );
  }

  close(): void {
    this.reconciler.loop.close();
    this.quorumProbe.close();
    this.linkWatch.close();
    for (const timer of this.timers.splice(0)) void timer.stop();
  }

  /** True if etcd is running, even if it was left over from an interrupted attempt. */
  get runsEtcd(): boolean {
    return this.etcd.isRunning;
  }

  /**
   * Changes this node's cluster addresses. Its etcd restarts to listen on them, which takes about a second.
   */
  async setLinks(links: Links): Promise<void> {
    const { node } = this.parts.settings;
    this.requireMembers();
    await changeMembers(this.parts.store, (now) => {
      const { address1: _former, ...self } = now.nodes[node] ?? {};
      return 'id' in self ? setMember(now, node, { ...self, ...links }) : now;
    });
    await this.reconciler.loop.run();
  }

  /** Turns this node into a single-node cluster. Guests and running tasks are unaffected. */
  async createCluster(name: string, self: Self): Promise<void> {
    const { store, paths, settings } = this.parts;
    const { node } = settings;
    this.assertStandalone();
    await this.etcd.discard();
    const identity = await makeIdentity(paths, node, [...addressesOf(self), ...ownAddresses()]);
    try {
      const initialCluster = peerUrls(self).map((url) => `${node}=${url}`);
      await this.etcd.start({ node, member: self, initialCluster: initialCluster.join(','), isNew: true });
      await this.reconciler.waitForServing(clientUrls(self));
      // Write cluster.json before uploading the config, so that the cluster never exists without members.
      const nodes = { [node]: { ...self, ...identity, id: 1 } };
      await store.commit([], [{ path: membersPath, text: membersText({ name, version: 1, nodes }) }]);
      await store.createCluster(ownConnection(paths, clientUrls(self)));
    } catch (error) {
      if (!store.isClustered) await this.discardClusterState();
      throw error;
    }
  }

  /** Adds a node or witness to the cluster. It can be called again to retry an interrupted join. */
  async admit(applicant: Applicant): Promise<Admission> {
    const admission = await admitMember(this.parts.store, this.requireMembers(), applicant);
    void this.reconciler.loop.run();
    return admission;
  }

  /**
   * First phase of a join. Creates this node's identity and calls `requestAdmission`, which asks an existing
   * member to admit this node.
   */
  async apply(
    self: Self,
    requestAdmission: (applicant: Applicant) => Promise<Admission>,
    isWitness = false,
  ): Promise<Admission> {
    const { paths, settings } = this.parts;
    this.assertStandalone();
    await this.etcd.discard();
    const addresses = [...addressesOf(self), ...ownAddresses()];
    const identity = await makeIdentity(paths, settings.node, addresses);
    const admission = await requestAdmission({
      ...self,
      ...identity,
      name: settings.node,
      ...(isWitness ? { isWitness } : {}),
    });
    await storeTrusted(paths, admission.authorities);
    return admission;
  }

  /**
   * Second phase of a join. First, `uploadOwnData` copies this node's data into the cluster while the node
   * still uses its own config. Then the cluster's config atomically replaces the node's config.
   */
  async enter(
    endpoints: readonly string[],
    uploadOwnData: (cluster: ConfigStore) => Promise<void>,
  ): Promise<void> {
    const { store, paths } = this.parts;
    await waitForTrust(paths, endpoints);
    const connection = ownConnection(paths, endpoints);
    await withCluster(connection, clusterTls(paths), (cluster) =>
      store.whileFrozen(async () => {
        await uploadOwnData(cluster);
        await store.join(connection);
      }),
    );
  }

  /**
   * Rolls back an incomplete join. Notifies the cluster if it is reachable, then deletes the local cluster
   * state.
   */
  async withdraw(name: string, member: NodeAddress): Promise<void> {
    if (this.parts.store.isClustered) return;
    await askToRemove(this.parts, { [name]: member }).catch(() => undefined);
    await this.discardClusterState();
  }

  /**
   * Removes a node or the witness. Its certificates are no longer trusted afterward, even if it keeps its
   * keys. Returns the members that have not applied the removal yet. `shouldWaitFor` selects the members to
   * wait for.
   */
  async remove(
    name: string,
    mode: 'removed' | 'left' = 'removed',
    shouldWaitFor: (member: string) => boolean = () => true,
  ): Promise<string[]> {
    const { store } = this.parts;
    this.assertRemovable(name);
    await changeMembers(store, (now) => markLeaving(now, name, mode));
    const isGone = () => !allMembers(this.requireMembers()).has(name);
    const behind = () => membersWithStaleTrust(store, this.requireMembers());
    const isApplied = async () => {
      await this.reconciler.loop.run();
      return isGone() && !behind().some(shouldWaitFor);
    };
    await waitUntil(isApplied, { intervalMs: 200, timeoutMs: removalTimeoutMs });
    if (isGone()) return behind();
    throw new RyokanError(
      'unavailable',
      msg`[cluster.removalGoesOn] '${name}' is being removed. It takes longer than usual, since another node gets its vote first; 'pvecm status' shows when it is done`,
    );
  }

  assertRemovable(name: string): void {
    const members = this.requireMembers();
    if (!allMembers(members).has(name))
      throw new RyokanError('not-found', msg`[cluster.noSuchNode] no such node '${name}'`);
    if (name === this.parts.settings.node)
      throw new RyokanError(
        'state',
        msg`[cluster.removeSelf] a node cannot remove itself. Run this on another node of the cluster, or 'pvecm leave' here to let this node run alone`,
      );
  }

  /** Makes this node standalone. Returns the path of a backup of the previous config. See leave.ts. */
  async leave(options: LeaveOptions): Promise<string> {
    const backup = await detachFromCluster(this.parts, this.requireMembers(), options, () =>
      this.hasQuorum(),
    );
    await this.discardClusterState();
    return backup;
  }

  /**
   * Returns whether the cluster has not begun to remove this node. It reads etcd into a temporary copy, because a
   * node that is marked as removed must not replicate. Rejects without quorum.
   */
  async isStillMember(): Promise<boolean> {
    const { store, paths, settings } = this.parts;
    let isMember = false;
    await withCluster(ownConnection(paths, store.endpoints), clusterTls(paths), async (cluster) => {
      const self = readMembers(cluster)?.nodes[settings.node];
      isMember = self !== undefined && self.leaving === undefined;
    });
    return isMember;
  }

  /** Clears the mark of a leave that has not reached the cluster. */
  cancelLeave(): Promise<void> {
    return this.parts.store.setRemoved(false);
  }

  /**
   * Deletes the cluster state that a standalone node does not need: cluster documents, etcd data and
   * certificates.
   */
  async discardClusterState(): Promise<void> {
    const { store, paths } = this.parts;
    await store.thaw();

    await store.commit(
      [],
      documentsWhere(store, ({ scope }) => scope === 'membership').map(({ path }) => ({ path, text: null })),
    );
    await this.etcd.discard();
    await rm(renumberingFile.path(paths), { force: true });
    await removeIdentity(paths);
  }

  /** Updates this node's entry in cluster.json now, instead of in the next round. */
  announce(): Promise<void> {
    return this.reconciler.loop.run();
  }

  /** Reissues this node's certificate. etcd reloads it for each new connection. */
  async renewCertificate(): Promise<void> {
    const { paths, settings } = this.parts;
    const self = this.requireMembers().nodes[settings.node];
    const addresses = [...(self ? addressesOf(self) : []), ...ownAddresses()];
    await issueNodeCertificate(paths, settings.node, addresses, clusterFiles(paths).cert);
  }

  /** Returns whether the node with this CA digest was removed from the cluster. */
  hasRemoved(authority: string, withGuests = false): boolean {
    const { members } = this;
    return members !== undefined && isFormerMember(members, authority, withGuests);
  }

  /** Members that may still trust a removed node because they were offline during its removal. */
  get notUpToDate(): string[] {
    const { members } = this;
    return members ? membersWithStaleTrust(this.parts.store, members) : [];
  }

  /** Returns the current etcd members. Rejects with 'unavailable' without quorum. */
  etcdMembers(): Promise<EtcdMember[]> {
    return this.reconciler.list();
  }

  /** This node's etcd endpoints. `connection` changes whenever the members or certificates change. */
  get link(): { readonly endpoints: readonly string[]; readonly connection: string } {
    const { endpoints, connection } = this.parts.store;
    return { endpoints, connection };
  }

  /** Addresses of the etcd members. Available without quorum, and empty on a standalone node. */
  get etcdAddresses(): readonly MemberAddress[] {
    return memberAddresses(this.members, this.parts.store.endpoints);
  }

  /** Returns whether the local config replica has everything that is in etcd. */
  verify = (): Promise<boolean> => this.parts.store.verify();

  /** Switches to a config that was restored on another node. Resolves once this node has received it. */
  async follow(node: string, time: number): Promise<void> {
    if (!this.requireMembers().nodes[node])
      throw new RyokanError('not-found', msg`[cluster.noSuchNode] no such node '${node}'`);
    this.reconciler.restored.announce(node, time);
    await this.reconciler.loop.run();
    if ((this.requireMembers().restored?.time ?? 0) < time)
      throw new RyokanError(
        'unavailable',
        msg`[cluster.notFollowingYet] this node has not received the restored configuration from '${node}' yet. Check the connection between the nodes`,
      );
  }

  /** Asks etcd whether the cluster has quorum. quorum.ts caches the result. */
  hasQuorum(): Promise<boolean> {
    return this.quorumProbe.hasQuorum();
  }

  assertStandalone(): void {
    if (this.parts.store.isClustered)
      throw new RyokanError('state', msg`[cluster.alreadyMember] this node is already part of a cluster`);
  }

  /**
   * Returns whether a member with this name exists with a different CA, which indicates a reinstalled
   * machine.
   */
  hasConflictingMember(name: string, authority: string): boolean {
    const present = this.members && allMembers(this.members).get(name);
    return present !== undefined && present.authority !== authority;
  }

  assertMember(): void {
    this.requireMembers();
  }

  private requireMembers(): Members {
    const { members } = this;
    if (!members)
      throw new RyokanError(
        'state',
        msg`[cluster.notMember] this node is not part of a cluster. Create one with 'pvecm create NAME'`,
      );
    return members;
  }
}
