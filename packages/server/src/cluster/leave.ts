/** Detaches this node's config from the cluster, and decides which documents the node keeps. */

import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { backUp } from '../config-store/backups.ts';
import { catalog, identifyDocument } from '../config-store/catalog/catalog.ts';
import type { Write } from '../config-store/store.ts';
import { forwardingTokenHeader, type NodeAddress } from '../host/net/peer-https-agent.ts';
import type { EtcdReconcilerOptions } from './etcd/reconciler-options.ts';
import { hasLeftWithGuests, rememberAddress, wasRemoved } from './former-member.ts';
import { type Members, votersOf } from './members-document.ts';
import { readServedCertificate } from './pki/served-certificate.ts';
import { ForwardingTokens } from './rpc/forwarding-token.ts';
import { requestNode } from './rpc/node-request.ts';

type LeaveParts = Pick<EtcdReconcilerOptions, 'store' | 'paths' | 'settings'>;

/** The identity that the node uses for its own calls to other nodes. Users are defined in access/. */
const nodeCaller = { user: 'root@pam', remote: 'local' };

export interface LeaveOptions {
  /** Leaves without the consent of the other nodes, for when they are permanently gone. */
  readonly force: boolean;
  /** Guests of other nodes whose config this node keeps. */
  readonly recoverable?: ReadonlySet<number>;
  /** Further guests whose config this node keeps, unless the other nodes turn out to be alive. */
  readonly recoverableIfLost?: readonly number[];
  /** Called before a member is marked as removed. */
  readonly beforeMark?: () => void;
  /** Called if the cluster may recover this node's guests, as after a failure. Rejects to prevent the leave. */
  readonly assertRecoveryIsSafe?: () => Promise<void>;
  /** Called if the cluster may recover this node's guests. The writes are applied atomically with the leave. */
  readonly writesAfterRemoval: () => Promise<readonly Write[]>;
  /** Returns writes for the guests whose configs this node drops. They are applied atomically with the leave. */
  readonly writesForDropped?: (isDropped: (path: string) => boolean) => readonly Write[];
}

/**
 * The node keeps its guests and its current settings, and the cluster forgets the node and those guests.
 * Returns the path of a backup of the previous config.
 */
export async function detachFromCluster(
  parts: LeaveParts,
  members: Members,
  {
    force,
    recoverable = new Set(),
    recoverableIfLost = [],
    beforeMark,
    assertRecoveryIsSafe,
    writesAfterRemoval,
    writesForDropped,
  }: LeaveOptions,
  hasQuorum: () => Promise<boolean>,
): Promise<string> {
  const { store, paths, settings } = parts;
  const { [settings.node]: _self, ...others } = members.nodes;
  const backup = await backUp(paths, 'leave');
  // Ask even before a forced leave. To a node that has just booted, its removal looks like a lost quorum.
  const isConfirmed = await wasRemoved(parts, others);
  const isRemoved = isConfirmed || store.removed !== undefined;
  const voters = votersOf(members);
  const mayContinue = voters.filter((name) => name !== settings.node).length > voters.length / 2;
  let isUnnoticed = force && mayContinue && !isConfirmed;
  let areOthersLost = force && !isRemoved;
  const asks = force ? isUnnoticed && (await hasQuorum()) : !isConfirmed;
  if (Object.keys(others).length > 0 && asks) {
    // An outdated replica could lack a guest that has just arrived, or still have one that has moved away.
    if (!force && !isRemoved) await store.catchUp();
    if (!isRemoved) beforeMark?.();
    // Stop replicating first. The cluster is about to delete the configs of this node's guests, and the
    // local copies must survive.
    await store.setRemoved(true);
    try {
      await askToRemove(parts, others);
      isUnnoticed = false;
      areOthersLost = false;
    } catch (error) {
      if (!isRemoved) await store.setRemoved(false);
      if (!force) throw error;
    }
  }
  // The cluster recovers the guests of a node that it has removed or lost. HA would start them here a second time.
  const mayBeRecovered =
    (isRemoved || isUnnoticed) && !(isConfirmed && (await hasLeftWithGuests(parts, others)));
  if (mayBeRecovered) await assertRecoveryIsSafe?.();
  const keptGuests = new Set([...recoverable, ...(areOthersLost ? recoverableIfLost : [])]);
  // Two sides that manage one Ceph cluster would not share its lock. The node keeps its copies in /etc/ceph.
  const dropsCeph =
    Object.keys(others).length > 0 &&
    !areOthersLost &&
    store.get(catalog.cephKeyring.path('client.admin')) !== undefined;

  const keeps = (path: string) => {
    const { kind, vmid, node } = identifyDocument(path);
    if (kind && kind.onLeave !== 'with-owner') return kind.onLeave === 'keep';
    if (kind?.scope === 'ha') return !mayBeRecovered;
    if (kind?.scope === 'ceph') return !dropsCeph;
    if (vmid === undefined) return node === undefined || node === settings.node;
    const owner = node ?? store.get(catalog.guestClaim.path(vmid))?.text.trim().split(' ')[1];
    return owner === settings.node || keptGuests.has(vmid);
  };
  const addresses =
    keptGuests.size > 0 ? Object.entries(others).map(([name, node]) => rememberAddress(name, node)) : [];
  const forDropped = writesForDropped?.((path) => !keeps(path)) ?? [];
  await store.leave(keeps, [
    ...addresses,
    ...forDropped,
    ...(mayBeRecovered ? await writesAfterRemoval() : []),
  ]);
  return backup;
}

/** Asks each of the given nodes in turn to remove this node, until one succeeds. */
export async function askToRemove(
  parts: LeaveParts,
  nodes: Readonly<Record<string, NodeAddress>>,
): Promise<void> {
  const { paths, store, settings } = parts;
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
    if (await wasRemoved(parts, nodes)) return;
  }
  throw new RyokanError(
    'unavailable',
    msg`[cluster.cannotLeave] the other nodes of the cluster did not confirm that this node leaves: ${reason}. If they are gone for good, use 'pvecm leave --force'`,
  );
}
