/**
 * Handlers that report the health of the etcd members and switch this node to a cluster config that was
 * restored on another node.
 */
import { clusterFollow, clusterHealth } from '@ryokan/api/methods/cluster/cluster-health.ts';
import { leaderOf, type MemberHealth } from '../../../cluster/etcd/health.ts';
import { claimRunningGuests, hasUnclaimedGuests } from '../../../procedures/restore/owners.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function clusterHealthHandlers(table: HandlerTable, services: DaemonServices): void {
  const { etcdMaintenance, membership } = services;
  table.on(clusterHealth, async () => {
    const members = await etcdMaintenance.checkHealth();
    const leader = leaderOf(members);
    return {
      quorate: members.length === 0 || leader !== undefined ? (1 as const) : (0 as const),
      ...(leader === undefined ? {} : { leader }),
      members: members.map(memberRow),
    };
  });
  table.on(clusterFollow, async ({ node, time }) => {
    const before = membership.members?.restored?.time;
    await membership.follow(node, time);
    // The replica may have received the restored config before this request.
    if (membership.members?.restored?.time !== before || hasUnclaimedGuests(services))
      await claimRunningGuests(services);
    return null;
  });
}

function memberRow({ name, failure, state }: MemberHealth) {
  if (!state) return { name, online: 0 as const, ...(failure === undefined ? {} : { failure }) };
  const { isLearner, version, roundTrip, fsync, size, used, quota, certificateExpiry } = state;
  return {
    name,
    online: 1 as const,
    vote: isLearner ? (0 as const) : (1 as const),
    version,
    'round-trip': rounded(roundTrip),
    size,
    used,
    quota,
    ...(fsync === undefined ? {} : { fsync: rounded(fsync) }),
    ...(certificateExpiry === undefined ? {} : { 'certificate-expiry': certificateExpiry }),
  };
}

const rounded = (milliseconds: number): number => Math.round(milliseconds * 100) / 100;
