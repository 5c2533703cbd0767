/**
 * Restores a backup as the config of the whole cluster. `./ryokan restore-config --cluster` leaves a marker
 * file next to config.db. If a node finds the marker at startup, it creates a new etcd cluster from the
 * restored documents and notifies the other nodes. They discard their data and join the new cluster. A
 * restore is an administrator's decision, so the most recent restore overrides any majority.
 */
import { existsSync } from 'node:fs';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  isForCluster,
  isRestoredOnMember,
  removeClusterMark,
  removeMemberMark,
} from '../config-store/backup-files.ts';
import { EtcdClient } from '../config-store/etcd/client.ts';
import { decode, encode, type RangeResponse } from '../config-store/etcd/wire.ts';
import { ownConnection, prefix } from '../config-store/etcd-connection.ts';
import { restoreTimeOf } from '../config-store/sqlite/replica-membership.ts';
import { openSqliteStore } from '../config-store/sqlite/store.ts';
import { forwardingTokenHeader } from '../host/net/peer-https-agent.ts';
import { clusterFiles, type DataPaths } from '../host/paths.ts';
import type { EtcdProcess } from './etcd/process.ts';
import type { EtcdReconcilerOptions } from './etcd/reconciler-options.ts';
import {
  allMembers,
  clientUrls,
  type Members,
  membersPath,
  membersText,
  peerUrls,
  readMembers,
} from './members-document.ts';
import { clusterTls } from './pki/cluster-certificates.ts';
import { readServedCertificate } from './pki/served-certificate.ts';
import { ForwardingTokens } from './rpc/forwarding-token.ts';
import { requestNode } from './rpc/node-request.ts';
import { confirmNodes } from './unconfirmed-nodes.ts';

/**
 * Detaches a store that was restored for the whole cluster. Must run before the store is opened, because replicating
 * from the old cluster would undo the restore. Throws if a restore, with or without --cluster, would turn a cluster
 * member into a standalone node.
 */
export async function detachRestored(paths: DataPaths): Promise<void> {
  if (!isForCluster(paths) && !isRestoredOnMember(paths)) return;
  const store = openSqliteStore(paths.configDb);
  try {
    if (existsSync(clusterFiles(paths).cert) && !readMembers(store)) {
      throw new RyokanError(
        'state',
        msg`[cluster.backupWithoutCluster] the restored backup was made while this node was not in a cluster. The node does not start, because it would run alone and the other nodes could start its guests too. Restore a later backup with 'ryokan restore-config FILE', adding --cluster only to take the whole cluster back. To undo the restore, restore the file ${paths.configDb}.replaced-… without --cluster. If no other node exists any more, rename ${clusterFiles(paths).cert} to run this node alone`,
      );
    }
    if (isForCluster(paths)) await store.exclusively(() => store.replica.detach(() => true));
    await removeMemberMark(paths);
  } finally {
    await store.close();
  }
}

const path = '/cluster/config/follow';
/** The timeout is long because the other node stops its etcd before it responds. */
const responseTimeoutMs = 20_000;
const ownMemberTimeoutMs = 1000;

export class RestoredCluster {
  /** Nodes that have already switched to the restored config. */
  private readonly notified = new Set<string>();
  /** Source node and time of an announced restore. This node switches to it in the next reconciler run. */
  private pendingRestore: { readonly node: string; readonly time: number } | undefined;

  constructor(
    private readonly parts: EtcdReconcilerOptions,
    private readonly etcd: EtcdProcess,
    private readonly waitForServing: (endpoints: readonly string[]) => Promise<void>,
  ) {}

  announce(node: string, time: number): void {
    this.pendingRestore = { node, time };
  }

  /** Performs any pending restore step. Returns false if there is none. */
  async step(): Promise<boolean> {
    if (isForCluster(this.parts.paths)) await this.createCluster();
    else if (this.pendingRestore) await this.follow(this.pendingRestore.node, this.pendingRestore.time);
    else return this.dropReplacedMember();
    return true;
  }

  /** Creates a new etcd cluster from the config that was restored on this node. */
  private async createCluster(): Promise<void> {
    const { store, paths, settings, log } = this.parts;
    const { node } = settings;
    const members = store.isClustered ? undefined : readMembers(store);
    const self = members?.nodes[node];
    if (members && self) {
      await this.etcd.discard();
      const initialCluster = peerUrls(self).map((url) => `${node}=${url}`);
      await this.etcd.start({ node, member: self, initialCluster: initialCluster.join(','), isNew: true });
      await this.waitForServing(clientUrls(self));
      // The other nodes follow only a later restore, and the previous one was timed by another clock.
      const restored = { node, time: Math.max(Date.now(), (members.restored?.time ?? 0) + 1) };
      const text = membersText({ ...members, version: members.version + 1, restored });
      await store.commit([], [{ path: membersPath, text }]);
      await store.createCluster(ownConnection(paths, clientUrls(self)));
      log.info('the restored configuration is now that of the cluster');
    }
    await removeClusterMark(paths);
  }

  /** Discards this node's etcd data and joins the restored cluster. */
  private async follow(node: string, time: number): Promise<void> {
    const { store, paths, log } = this.parts;
    const members = readMembers(store);
    const source = members?.nodes[node];
    if (source && (members.restored?.time ?? 0) < time) {
      log.info({ node }, 'follows a restored configuration');
      // If only config.db is old, this node's etcd is already a member of the restored cluster.
      if (((await this.restoreTimeOfOwnMember(members)) ?? 0) < time) await this.etcd.discard();
      await store.join(ownConnection(paths, clientUrls(source)));
    }
    this.pendingRestore = undefined;
  }

  /**
   * Discards this node's etcd if it still belongs to the cluster that a restore has replaced, and returns whether it
   * did. The restoring node keeps its address, so the replica can receive the restored config before any notification.
   */
  private async dropReplacedMember(): Promise<boolean> {
    const { store, paths, log } = this.parts;
    const members = store.isClustered && store.removed === undefined ? readMembers(store) : undefined;
    if (!members?.restored) return false;
    const own = await this.restoreTimeOfOwnMember(members);
    if (own === undefined || own >= members.restored.time) return false;
    log.info({ node: members.restored.node }, 'follows a restored configuration');
    const source = members.nodes[members.restored.node];
    if (source) await store.connect(ownConnection(paths, clientUrls(source)));
    await this.etcd.discard();
    return true;
  }

  /** Needs no quorum. Returns undefined if this node's etcd does not respond or has no config yet. */
  private async restoreTimeOfOwnMember(members: Members): Promise<number | undefined> {
    const self = allMembers(members).get(this.parts.settings.node);
    if (!self || !this.etcd.isRunning) return undefined;
    const client = new EtcdClient(clientUrls(self), clusterTls(this.parts.paths));
    try {
      const request = { key: encode(`${prefix}/doc/${membersPath}`), serializable: true };
      const { kvs } = await client.ping<RangeResponse>('/v3/kv/range', request, ownMemberTimeoutMs);
      return kvs?.[0] && restoreTimeOf(decode(kvs[0].value));
    } catch {
      return undefined;
    } finally {
      client.close();
    }
  }

  /** Notifies each node that has not yet switched to the restored config. */
  async notifyNodes({ restored, nodes }: Members): Promise<void> {
    const { store, paths, settings, log } = this.parts;
    if (restored?.node !== settings.node) return;
    const forwardingTokens = new ForwardingTokens(store, paths, settings.node);
    const others = Object.entries(nodes).filter(
      ([name]) => name !== settings.node && !this.notified.has(name),
    );
    await Promise.all(
      others.map(async ([name, member]) => {
        const body = new URLSearchParams({ node: settings.node, time: String(restored.time) });
        const url = `/api2/json${path}`;
        try {
          const { status, reason } = await requestNode(member, {
            method: 'POST',
            url,
            timeout: responseTimeoutMs,
            body: Buffer.from(body.toString()),
            identity: readServedCertificate(paths.pki),
            headers: {
              [forwardingTokenHeader]: forwardingTokens.issue(
                name,
                { user: 'root@pam', remote: '' },
                'POST',
                url,
              ),
              'Content-Type': 'application/x-www-form-urlencoded',
            },
          });
          if (status !== 200) throw new Error(`it answered ${status} ${reason}`);
          this.notified.add(name);
        } catch (error) {
          log.warn(
            { node: name, reason: messageOf(error) },
            'a node does not follow the restored cluster yet',
          );
        }
      }),
    );
    // A node responds only after it has claimed the guests that it runs.
    await confirmNodes(store, [...this.notified]);
  }
}
