/**
 * This node's part in a cluster: founding one, admitting others, joining, leaving. Which members etcd has follows from cluster.json
 * (cluster/etcd/reconciler.ts), so that an interrupted step is completed by the next round or the next call.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { backUp } from '../config-store/backups.ts';
import { EtcdClient } from '../config-store/etcd/client.ts';
import { generationKey } from '../config-store/etcd/follower.ts';
import { ownConnection, prefix } from '../config-store/etcd-connection.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { type NodeAddress, passHeader } from '../host/net/peer-https-agent.ts';
import type { MemberAddress } from './etcd/health.ts';
import { memberAddresses } from './etcd/maintenance.ts';
import type { EtcdMember } from './etcd/members.ts';
import { EtcdProcess, type Links } from './etcd/process.ts';
import { EtcdRounds, type RoundParts } from './etcd/reconciler.ts';
import { isFormer, wasRemoved } from './former-member.ts';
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
  certify,
  clusterFiles,
  clusterTls,
  makeIdentity,
  ownAddresses,
  removeIdentity,
  storeTrusted,
} from './pki/cluster-certificates.ts';
import { readNodeIdentity } from './pki/node-certificate.ts';
import { hasReported, notUpToDate } from './pki/trust.ts';
import { Passes } from './rpc/forwarding-token.ts';
import { askNode } from './rpc/node-request.ts';

/** What a node says of itself when it wants to join. */
export interface Applicant extends Omit<Member, 'id' | 'leaving' | 'authority'> {
  readonly name: string;
  readonly authority: string;
  /** It gives its vote and runs no guests. */
  readonly isWitness?: boolean;
}

/** What it gets. */
export interface Admission {
  /** Name of the cluster. */
  readonly cluster: string;
  /** PEM of all whom it has to trust. */
  readonly authorities: string;
  /** Members of etcd. */
  readonly endpoints: readonly string[];
}

/** As whom the node itself calls others; access/ has the users. */
const itself = { user: 'root@pam', remote: 'local' };

/** How a node is reached, as it says of itself. */
export type Self = Links & Pick<Member, 'port' | 'fingerprint'>;

/** Milliseconds until a member that was admitted must be let in: the others start anew for it, one after the other. */
const admissionTime = 60_000;
/** Milliseconds for a removal before its caller gets an answer; it is completed anyway. */
const removalTime = 25_000;

export class Membership {
  private readonly etcd: EtcdProcess;
  private readonly rounds: EtcdRounds;
  private asked: { readonly client: EtcdClient; readonly connection: string } | undefined;

  constructor(private readonly parts: RoundParts) {
    this.etcd = new EtcdProcess(parts.paths);
    this.rounds = new EtcdRounds(parts, this.etcd);
  }

  get members(): Members | undefined {
    return this.parts.store.isClustered ? readMembers(this.parts.store) : undefined;
  }

  /** When the cluster has removed this node, in seconds since the epoch. */
  get removed(): number | undefined {
    return this.parts.store.removed;
  }

  /** Keeps etcd's members as cluster.json wants them, from now on. */
  open(): void {
    this.rounds.open();
  }

  close(): void {
    this.rounds.close();
    this.asked?.client.close();
    this.asked = undefined;
  }

  /** Also one that an interrupted attempt has left. */
  get runsEtcd(): boolean {
    return this.etcd.isRunning;
  }

  /** Other addresses of this node for the others; its etcd answers there after a restart that takes a second. */
  async setLinks(links: Links): Promise<void> {
    const { node } = this.parts.settings;
    this.demandMembers();
    await changeMembers(this.parts.store, (now) => {
      const { address1: _former, ...self } = now.nodes[node] ?? {};
      return 'id' in self ? setMember(now, node, { ...self, ...links }) : now;
    });
    await this.rounds.run();
  }

  /** Turns this node into a cluster of one. Guests and running tasks notice nothing. */
  async found(name: string, self: Self): Promise<void> {
    const { store, paths, settings } = this.parts;
    const { node } = settings;
    this.demandAlone();
    await this.etcd.discard();
    const identity = await makeIdentity(paths, node, [...addressesOf(self), ...ownAddresses()]);
    try {
      const initialCluster = peerUrls(self).map((url) => `${node}=${url}`);
      await this.etcd.start({ node, member: self, initialCluster: initialCluster.join(','), isNew: true });
      await this.rounds.untilServing(clientUrls(self));
      // Before the configuration moves, so that there is no moment in which the cluster has no members.
      const nodes = { [node]: { ...self, ...identity, id: 1 } };
      await store.commit([], [{ path: membersPath, text: membersText({ name, version: 1, nodes }) }]);
      await store.found(ownConnection(paths, clientUrls(self)));
    } catch (error) {
      if (!store.isClustered) await this.forget();
      throw error;
    }
  }

  /** Enters another node or a witness; it may be called again for a join that was interrupted. */
  async admit({ name, isWitness, ...applicant }: Applicant): Promise<Admission> {
    const { store } = this.parts;
    const members = this.demandMembers();
    demandAuthorities(members);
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
    void this.rounds.run();
    const voters = votersOf(members).flatMap((voter) => allMembers(members).get(voter) ?? []);
    return {
      cluster: members.name,
      authorities: [...allMembers(this.demandMembers()).values()]
        .flatMap(({ authority = '' }) => authority)
        .join(''),
      endpoints: voters.flatMap(clientUrls),
    };
  }

  /** First half of a join: makes this node's identity and gets it admitted with what `ask` brings from a member. */
  async apply(
    self: Self,
    ask: (applicant: Applicant) => Promise<Admission>,
    isWitness = false,
  ): Promise<Admission> {
    const { paths, settings } = this.parts;
    this.demandAlone();
    await this.etcd.discard();
    const addresses = [...addressesOf(self), ...ownAddresses()];
    const identity = await makeIdentity(paths, settings.node, addresses);
    const admission = await ask({
      ...self,
      ...identity,
      name: settings.node,
      ...(isWitness ? { isWitness } : {}),
    });
    await storeTrusted(paths, admission.authorities);
    return admission;
  }

  /**
   * Second half: `bring` writes into the cluster what this node brings along, while the node still has its own
   * configuration; then the cluster's takes its place, in one step.
   */
  async enter(endpoints: readonly string[], bring: (cluster: ConfigStore) => Promise<void>): Promise<void> {
    const { store, paths } = this.parts;
    await this.untilTrusted(endpoints);
    const connection = ownConnection(paths, endpoints);
    await withCluster(connection, clusterTls(paths), bring);
    await store.join(connection);
  }

  /** Takes back a join that has not come to its end: tells the cluster, if that can be reached, and forgets it. */
  async withdraw(name: string, member: NodeAddress): Promise<void> {
    if (this.parts.store.isClustered) return;
    await this.askToRemove({ [name]: member }).catch(() => undefined);
    await this.forget();
  }

  /**
   * Takes a node or the witness out of the cluster. From then on nobody trusts it, whatever it has kept. Returns the members
   * that learn it later: `awaits` says for which ones it is worth waiting.
   */
  async remove(
    name: string,
    how: 'removed' | 'left' = 'removed',
    awaits: (member: string) => boolean = () => true,
  ): Promise<string[]> {
    const { store } = this.parts;
    this.demandRemovable(name);
    await changeMembers(store, (now) => markLeaving(now, name, how));
    for (const end = Date.now() + removalTime; ; await sleep(200)) {
      await this.rounds.run();
      const members = this.demandMembers();
      const isGone = !allMembers(members).has(name);
      const behind = notUpToDate(store, members);
      if (isGone && (!behind.some(awaits) || Date.now() > end)) return behind;
      if (Date.now() > end)
        throw new RyokanError(
          'unavailable',
          msg(
            'cluster.removalGoesOn',
          )`'${name}' is being removed. It takes longer than usual, since another node gets its vote first; 'pvecm status' shows when it is done`,
        );
    }
  }

  demandRemovable(name: string): void {
    const members = this.demandMembers();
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
   * This node goes on alone, with its guests and the settings that it has; the cluster forgets it and its guests. `force`: without
   * asking the others, which are gone for good. `recoverable`: guests of other nodes whose configuration this node keeps.
   * Returns the path of the configuration as it was.
   */
  async leave(force: boolean, recoverable: ReadonlySet<number> = new Set()): Promise<string> {
    const { store, settings } = this.parts;
    const members = this.demandMembers();
    const { [settings.node]: _self, ...others } = members.nodes;
    const backup = await backUp(this.parts.paths, 'leave');
    const isMember = Object.keys(others).length > 0 && !force && !(await wasRemoved(this.parts, others));
    if (isMember) {
      const before = store.removed;
      // The cluster is about to delete the configuration of this node's guests: this copy of it must stay.
      await store.setRemoved(true);
      try {
        await this.askToRemove(others);
      } catch (error) {
        if (before === undefined) await store.setRemoved(false);
        throw error;
      }
    }
    await store.leave((path) => isOwn(path, store, settings.node) || recoverable.has(guestOfDocument(path)));
    await this.forget();
    return backup;
  }

  /** Asks these nodes in turn to remove this one, until one has. */
  private async askToRemove(nodes: Readonly<Record<string, NodeAddress>>): Promise<void> {
    const { paths, store, settings } = this.parts;
    const passes = new Passes(store, paths, settings.node);
    const url = `/api2/json/cluster/config/nodes/${settings.node}?with-guests=1`;
    let reason = '';
    for (const [name, node] of Array.from({ length: 4 }, () => Object.entries(nodes)).flat()) {
      try {
        const headers = { [passHeader]: passes.issue(name, itself, 'DELETE', url) };
        const identity = readNodeIdentity(paths.pki);
        const answer = await askNode(node, { method: 'DELETE', url, headers, identity, timeout: 30_000 });
        if (answer.status === 200) return;
        reason = answer.reason;
      } catch (error) {
        reason = messageOf(error);
      }
      // An earlier attempt may have been successful without an answer.
      if (await wasRemoved(this.parts, nodes)) return;
    }
    throw new RyokanError(
      'unavailable',
      msg(
        'cluster.cannotLeave',
      )`The other nodes of the cluster did not confirm that this node leaves: ${reason}. If they are gone for good, use 'pvecm leave --force'`,
    );
  }

  /** Removes what a node on its own does not need: documents about the cluster, etcd, certificates. */
  async forget(): Promise<void> {
    const { store, paths } = this.parts;
    const shared = store.list('cluster').concat(store.list('priv/cluster-ca'));
    await store.commit(
      [],
      shared.filter(({ path }) => isOfCluster(path)).map(({ path }) => ({ path, text: null })),
    );
    await this.etcd.discard();
    await removeIdentity(paths);
  }

  /** Replaces this node's certificate; etcd reads it with each new connection. */
  async renewCertificate(): Promise<void> {
    const { paths, settings } = this.parts;
    const self = this.demandMembers().nodes[settings.node];
    const addresses = [...(self ? addressesOf(self) : []), ...ownAddresses()];
    await certify(paths, settings.node, addresses, clusterFiles(paths).cert);
  }

  /** Whether this cluster has removed the node with this authority. */
  hasRemoved(authority: string): boolean {
    const { members } = this;
    return members !== undefined && isFormer(members, authority);
  }

  /** Members that may still let a removed node in, as they were off when it was removed. */
  get notUpToDate(): string[] {
    const { members } = this;
    return members ? notUpToDate(this.parts.store, members) : [];
  }

  /** etcd's members as the cluster has them now; rejects with 'unavailable' without a quorum. */
  etcdMembers(): Promise<EtcdMember[]> {
    return this.rounds.list();
  }

  /** How this node reaches etcd; `connection` is another text when members or certificates have changed. */
  get link(): { readonly endpoints: readonly string[]; readonly connection: string } {
    const { endpoints, connection } = this.parts.store;
    return { endpoints, connection };
  }

  /** Where its members are; known also without a quorum, and none outside of a cluster. */
  get etcdAddresses(): readonly MemberAddress[] {
    return memberAddresses(this.members, this.parts.store.endpoints);
  }

  /** Whether this node's copy of the configuration has all that the cluster has. */
  verify = (): Promise<boolean> => this.parts.store.verify();

  /** Follows a configuration that was restored on another node; resolves when this one has it. */
  async follow(node: string, time: number): Promise<void> {
    if (!this.demandMembers().nodes[node])
      throw new RyokanError('not-found', msg('cluster.noSuchNode')`no such node '${node}'`);
    this.rounds.restored.announce(node, time);
    await this.rounds.run();
  }

  /** Whether changes are possible: asked of etcd by a read that needs a majority. quorum.ts keeps the answer. */
  async hasQuorum(): Promise<boolean> {
    const { endpoints, connection } = this.parts.store;
    // Asked every second: the connection stays, until members or their certificates change.
    if (this.asked?.connection !== connection) {
      this.asked?.client.close();
      this.asked = { client: new EtcdClient(endpoints, clusterTls(this.parts.paths)), connection };
    }
    const key = { key: generationKey(prefix), keys_only: true };
    try {
      await this.asked.client.request('/v3/kv/range', key, Date.now() + 1500);
      return true;
    } catch {
      return false;
    }
  }

  /** Until a member of etcd lets this node in. */
  private async untilTrusted(endpoints: readonly string[]): Promise<void> {
    const client = new EtcdClient(endpoints, clusterTls(this.parts.paths));
    try {
      await client.request('/v3/kv/range', { key: generationKey(prefix) }, Date.now() + admissionTime);
    } finally {
      client.close();
    }
  }

  demandAlone(): void {
    if (this.parts.store.isClustered)
      throw new RyokanError('state', msg('cluster.alreadyMember')`This node is already part of a cluster`);
  }

  /** Whether a member with this name has another identity: a machine that was installed anew. */
  hasOther(name: string, authority: string): boolean {
    const present = this.members && allMembers(this.members).get(name);
    return present !== undefined && present.authority !== authority;
  }

  demandMember(): void {
    this.demandMembers();
  }

  private demandMembers(): Members {
    const { members } = this;
    if (!members)
      throw new RyokanError(
        'state',
        msg('cluster.notMember')`This node is not part of a cluster. Create one with 'pvecm create NAME'`,
      );
    return members;
  }
}

/** Documents about the cluster itself. */
const isOfCluster = (path: string): boolean =>
  /^(cluster\.json|cluster-turn|cluster-ca\.pem|cluster-trust\/.*|priv\/cluster-ca\.key|priv\/join-token\.json)$/.test(
    path,
  );

/** Returns the VMID that a guest's configuration, claim or firewall document belongs to, and NaN for other documents. */
const guestOfDocument = (path: string): number =>
  Number(/^(?:vmlist|firewall|nodes\/[^/]+\/(?:qemu-server|lxc))\/(\d+)(?:\.fw|\.conf)?$/.exec(path)?.[1]);

/** Whether a node that leaves takes this document with it: not what is about the cluster, other nodes or their guests. */
function isOwn(path: string, store: Pick<ConfigStore, 'get'>, node: string): boolean {
  if (isOfCluster(path)) return false;
  const vmid = /^(?:vmlist\/|firewall\/)(\d+)(?:\.fw)?$/.exec(path)?.[1];
  if (vmid !== undefined) return store.get(`vmlist/${vmid}`)?.text.trim().endsWith(` ${node}`) ?? false;
  return !path.startsWith('nodes/') || path.startsWith(`nodes/${node}/`);
}

/** A node of an earlier version would not trust the new one. */
function demandAuthorities(members: Members): void {
  const old = [...allMembers(members)].filter(([, { authority }]) => authority === undefined);
  if (old.length > 0) throw new RyokanError('unsupported', upgradeFirst(old.map(([name]) => name)));
}

export const upgradeFirst = (names: readonly string[]): Text =>
  msg('cluster.upgradeFirst')`Upgrade Ryokan on these nodes before another one joins: ${names.join(', ')}`;
