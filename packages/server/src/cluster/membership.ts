/**
 * Manages this node's cluster membership: creating a cluster, admitting other nodes, joining and leaving.
 * etcd membership is derived from cluster.json (cluster/etcd/reconciler.ts), so the reconciler or a repeated
 * call completes any interrupted step.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { backUp } from '../config-store/backups.ts';
import { EtcdClient } from '../config-store/etcd/client.ts';
import { generationKey } from '../config-store/etcd/follower.ts';
import { ownConnection, prefix } from '../config-store/etcd-connection.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { forwardingTokenHeader, type NodeAddress } from '../host/net/peer-https-agent.ts';
import { clusterFiles } from '../host/paths.ts';
import type { MemberAddress } from './etcd/health.ts';
import { memberAddresses } from './etcd/maintenance.ts';
import type { EtcdMember } from './etcd/members.ts';
import { EtcdProcess, type Links } from './etcd/process.ts';
import { EtcdReconciler, type EtcdReconcilerOptions } from './etcd/reconciler.ts';
import { isFormerMember, wasRemoved } from './former-member.ts';
import { withCluster } from './join-documents.ts';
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
  votersOf,
} from './members-document.ts';
import {
  clusterTls,
  issueNodeCertificate,
  makeIdentity,
  ownAddresses,
  removeIdentity,
  storeTrusted,
} from './pki/cluster-certificates.ts';
import { readServedCertificate } from './pki/served-certificate.ts';
import { hasReported, membersWithStaleTrust } from './pki/trust.ts';
import { ForwardingTokens } from './rpc/forwarding-token.ts';
import { requestNode } from './rpc/node-request.ts';

/** The information that a node submits when it asks to join. */
export interface Applicant extends Omit<Member, 'id' | 'leaving' | 'authority'> {
  readonly name: string;
  readonly authority: string;
  /** A witness only votes and runs no guests. */
  readonly isWitness?: boolean;
}

/** The cluster's response to a join request. */
export interface Admission {
  /** Name of the cluster. */
  readonly cluster: string;
  /** PEM bundle of the CAs that the new member must trust. */
  readonly authorities: string;
  /** Client URLs of the etcd members. */
  readonly endpoints: readonly string[];
}

/** The identity that the node uses for its own calls to other nodes. Users are defined in access/. */
const nodeCaller = { user: 'root@pam', remote: 'local' };

/** The addresses, port and fingerprint that a node advertises. */
export type Self = Links & Pick<Member, 'port' | 'fingerprint'>;

/**
 * How long a newly admitted member waits to be trusted. The other members must first restart etcd, one at a
 * time.
 */
const admissionTimeoutMs = 60_000;
/** How long the caller waits for a removal. The removal continues after the timeout. */
const removalTimeoutMs = 25_000;

export class Membership {
  private readonly etcd: EtcdProcess;
  private readonly reconciler: EtcdReconciler;
  private quorumProbe: { readonly client: EtcdClient; readonly connection: string } | undefined;

  constructor(private readonly parts: EtcdReconcilerOptions) {
    this.etcd = new EtcdProcess(parts.paths);
    this.reconciler = new EtcdReconciler(parts, this.etcd);
  }

  get members(): Members | undefined {
    return this.parts.store.isClustered ? readMembers(this.parts.store) : undefined;
  }

  /** When this node was removed from the cluster, in seconds since the epoch. */
  get removed(): number | undefined {
    return this.parts.store.removed;
  }

  /** Starts reconciling the etcd membership with cluster.json. */
  open(): void {
    this.reconciler.loop.open();
  }

  close(): void {
    this.reconciler.loop.close();
    this.quorumProbe?.client.close();
    this.quorumProbe = undefined;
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
  async admit({ name, isWitness, ...applicant }: Applicant): Promise<Admission> {
    const { store } = this.parts;
    const members = this.requireMembers();
    assertAllMembersHaveCa(members);
    const present = allMembers(members).get(name);
    if (present && present.authority !== applicant.authority && hasReported(store, name))
      throw new RyokanError(
        'exists',
        msg(
          'cluster.nodeExists',
        )`The cluster already has a node named '${name}'. If that is a former installation of this machine, remove it first: 'pvecm delnode ${name}'`,
      );
    if (isWitness && members.witness && members.witness.name !== name)
      throw new RyokanError(
        'exists',
        msg(
          'cluster.witnessExists',
        )`The cluster already has a witness, '${members.witness.name}'. Remove it first: 'pvecm delnode ${members.witness.name}'`,
      );
    await changeMembers(store, (now) => {
      const ids = [...allMembers(now).values()].map(({ id }) => id);
      const id = allMembers(now).get(name)?.id ?? Math.max(now.lastId ?? 0, ...ids) + 1;
      const member = { ...applicant, id };
      const added = isWitness
        ? { witness: { ...member, name } }
        : { nodes: { ...now.nodes, [name]: member } };
      return { ...now, ...added, lastId: Math.max(id, now.lastId ?? 0) };
    });
    void this.reconciler.loop.run();
    const voters = votersOf(members).flatMap((voter) => allMembers(members).get(voter) ?? []);
    return {
      cluster: members.name,
      authorities: [...allMembers(this.requireMembers()).values()]
        .flatMap(({ authority = '' }) => authority)
        .join(''),
      endpoints: voters.flatMap(clientUrls),
    };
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
    await this.waitForTrust(endpoints);
    const connection = ownConnection(paths, endpoints);
    await withCluster(connection, clusterTls(paths), uploadOwnData);
    await store.join(connection);
  }

  /**
   * Rolls back an incomplete join. Notifies the cluster if it is reachable, then deletes the local cluster
   * state.
   */
  async withdraw(name: string, member: NodeAddress): Promise<void> {
    if (this.parts.store.isClustered) return;
    await this.askToRemove({ [name]: member }).catch(() => undefined);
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
    for (const end = Date.now() + removalTimeoutMs; ; await sleep(200)) {
      await this.reconciler.loop.run();
      const members = this.requireMembers();
      const isGone = !allMembers(members).has(name);
      const behind = membersWithStaleTrust(store, members);
      if (isGone && (!behind.some(shouldWaitFor) || Date.now() > end)) return behind;
      if (Date.now() > end)
        throw new RyokanError(
          'unavailable',
          msg(
            'cluster.removalGoesOn',
          )`'${name}' is being removed. It takes longer than usual, since another node gets its vote first; 'pvecm status' shows when it is done`,
        );
    }
  }

  assertRemovable(name: string): void {
    const members = this.requireMembers();
    if (!allMembers(members).has(name))
      throw new RyokanError('not-found', msg('cluster.noSuchNode')`no such node '${name}'`);
    if (name === this.parts.settings.node)
      throw new RyokanError(
        'state',
        msg(
          'cluster.removeSelf',
        )`A node cannot remove itself. Run this on another node of the cluster, or 'pvecm leave' here to let this node run alone`,
      );
  }

  /**
   * Makes this node standalone. The node keeps its guests and its current settings, and the cluster forgets
   * the node and those guests. `force` skips contacting the other nodes, for when they are permanently gone.
   * `recoverable` lists guests of other nodes whose config this node keeps. Returns the path of a backup of
   * the previous config.
   */
  async leave(force: boolean, recoverable: ReadonlySet<number> = new Set()): Promise<string> {
    const { store, settings } = this.parts;
    const members = this.requireMembers();
    const { [settings.node]: _self, ...others } = members.nodes;
    const backup = await backUp(this.parts.paths, 'leave');
    const asksOthers = Object.keys(others).length > 0 && !force;
    const isMember = asksOthers && !(await wasRemoved(this.parts, others));
    // The cluster may have recovered the HA guests of a removed node. HA would start them here a second time.
    const dropsHa = !isMember && (asksOthers || store.removed !== undefined);
    if (isMember) {
      const before = store.removed;
      // Stop replicating first. The cluster is about to delete the configs of this node's guests, and the
      // local copies must survive.
      await store.setRemoved(true);
      try {
        await this.askToRemove(others);
      } catch (error) {
        if (before === undefined) await store.setRemoved(false);
        throw error;
      }
    }
    await store.leave((path) =>
      path.startsWith('ha/')
        ? !dropsHa
        : isOwn(path, store, settings.node) || recoverable.has(guestOfDocument(path)),
    );
    await this.discardClusterState();
    return backup;
  }

  /** Asks each of the given nodes in turn to remove this node, until one succeeds. */
  private async askToRemove(nodes: Readonly<Record<string, NodeAddress>>): Promise<void> {
    const { paths, store, settings } = this.parts;
    const forwardingTokens = new ForwardingTokens(store, paths, settings.node);
    const url = `/api2/json/cluster/config/nodes/${settings.node}?with-guests=1`;
    let reason = '';
    for (const [name, node] of Array.from({ length: 4 }, () => Object.entries(nodes)).flat()) {
      try {
        const headers = { [forwardingTokenHeader]: forwardingTokens.issue(name, nodeCaller, 'DELETE', url) };
        const identity = readServedCertificate(paths.pki);
        const response = await requestNode(node, {
          method: 'DELETE',
          url,
          headers,
          identity,
          timeout: 30_000,
        });
        if (response.status === 200) return;
        reason = response.reason;
      } catch (error) {
        reason = messageOf(error);
      }
      // An earlier attempt may have succeeded even though its response was lost.
      if (await wasRemoved(this.parts, nodes)) return;
    }
    throw new RyokanError(
      'unavailable',
      msg(
        'cluster.cannotLeave',
      )`The other nodes of the cluster did not confirm that this node leaves: ${reason}. If they are gone for good, use 'pvecm leave --force'`,
    );
  }

  /**
   * Deletes the cluster state that a standalone node does not need: cluster documents, etcd data and
   * certificates.
   */
  async discardClusterState(): Promise<void> {
    const { store, paths } = this.parts;
    const shared = store.list('cluster').concat(store.list('priv/cluster-ca'));
    await store.commit(
      [],
      shared.filter(({ path }) => isClusterDocument(path)).map(({ path }) => ({ path, text: null })),
    );
    await this.etcd.discard();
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
  hasRemoved(authority: string): boolean {
    const { members } = this;
    return members !== undefined && isFormerMember(members, authority);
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
      throw new RyokanError('not-found', msg('cluster.noSuchNode')`no such node '${node}'`);
    this.reconciler.restored.announce(node, time);
    await this.reconciler.loop.run();
  }

  /** Checks for quorum with a linearizable read from etcd. quorum.ts caches the result. */
  async hasQuorum(): Promise<boolean> {
    const { endpoints, connection } = this.parts.store;
    // This runs every second, so reuse the connection until the members or their certificates change.
    if (this.quorumProbe?.connection !== connection) {
      this.quorumProbe?.client.close();
      this.quorumProbe = { client: new EtcdClient(endpoints, clusterTls(this.parts.paths)), connection };
    }
    const key = { key: generationKey(prefix), keys_only: true };
    try {
      await this.quorumProbe.client.request('/v3/kv/range', key, Date.now() + 1500);
      return true;
    } catch {
      return false;
    }
  }

  /** Waits until an etcd member accepts this node's certificate. */
  private async waitForTrust(endpoints: readonly string[]): Promise<void> {
    const client = new EtcdClient(endpoints, clusterTls(this.parts.paths));
    try {
      await client.request('/v3/kv/range', { key: generationKey(prefix) }, Date.now() + admissionTimeoutMs);
    } finally {
      client.close();
    }
  }

  assertStandalone(): void {
    if (this.parts.store.isClustered)
      throw new RyokanError('state', msg('cluster.alreadyMember')`This node is already part of a cluster`);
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
        msg('cluster.notMember')`This node is not part of a cluster. Create one with 'pvecm create NAME'`,
      );
    return members;
  }
}

/** Returns true for documents that describe the cluster itself. */
const isClusterDocument = (path: string): boolean =>
  /^(cluster\.json|cluster-turn|cluster-ca\.pem|cluster-trust\/.*|priv\/cluster-ca\.key|priv\/join-token\.json)$/.test(
    path,
  );

/**
 * Returns the VMID for the path of a guest config, VMID claim or guest firewall config. Returns NaN for other
 * documents.
 */
const guestOfDocument = (path: string): number =>
  Number(/^(?:vmlist|firewall|nodes\/[^/]+\/(?:qemu-server|lxc))\/(\d+)(?:\.fw|\.conf)?$/.exec(path)?.[1]);

/**
 * Returns whether a node that leaves the cluster keeps this document. The node drops documents about the
 * cluster, other nodes and their guests.
 */
function isOwn(path: string, store: Pick<ConfigStore, 'get'>, node: string): boolean {
  if (isClusterDocument(path)) return false;
  const vmid = /^(?:vmlist\/|firewall\/)(\d+)(?:\.fw)?$/.exec(path)?.[1];
  if (vmid !== undefined) return store.get(`vmlist/${vmid}`)?.text.trim().endsWith(` ${node}`) ?? false;
  return !path.startsWith('nodes/') || path.startsWith(`nodes/${node}/`);
}

/**
 * Throws if any member lacks its own CA. Such a member runs an earlier version and would not trust the new
 * node.
 */
function assertAllMembersHaveCa(members: Members): void {
  const old = [...allMembers(members)].filter(([, { authority }]) => authority === undefined);
  if (old.length > 0) throw new RyokanError('unsupported', upgradeFirst(old.map(([name]) => name)));
}

export const upgradeFirst = (names: readonly string[]): Text =>
  msg('cluster.upgradeFirst')`Upgrade Ryokan on these nodes before another one joins: ${names.join(', ')}`;
