/**
 * Handlers under /cluster/config for creating, joining and leaving a cluster. Tasks run in a worker, and all
 * other handlers run in the daemon.
 */
import { createHash } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { joinHostPort, urlHost } from '@ryokan/api/host-port.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import {
  clusterConfigIndex,
  clusterIsRemovedNode,
  clusterMembershipState,
  clusterNodes,
  clusterQdevice,
  clusterRemoveNode,
  clusterRenewCertificate,
  clusterTotem,
  clusterVoters,
} from '@ryokan/api/methods/cluster/cluster-config.ts';
import {
  clusterAddNode,
  clusterAdmit,
  clusterApiVersion,
  clusterJoinInfo,
  clusterJoinToken,
  clusterPreview,
} from '@ryokan/api/methods/cluster/cluster-join.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { renewSharedKeys } from '../../../access/auth/cluster-keys.ts';
import { refuseOrWarn } from '../../../ceph/safety/ask.ts';
import { removalObjection } from '../../../ceph/safety/node-removal.ts';
import { assertValidJoinToken, makeJoinToken } from '../../../cluster/join-token.ts';
import {
  clientPort,
  type Members,
  membersPath,
  requireMembers,
  votersOf,
} from '../../../cluster/members-document.ts';
import { quorumLoss } from '../../../cluster/quorum.ts';
import { nodeAddress } from '../../../host/node-settings.ts';
import { witnessOf } from '../../../node/witness-status.ts';
import { admit, previewForApplicant } from '../../../procedures/join/admission.ts';
import { assertRemovalSparesGuests } from '../../../procedures/join/change-checks.ts';
import { removeWithGuests } from '../../../procedures/join/departed-guests.ts';
import { joinApiVersion } from '../../../procedures/join/preflight.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function clusterConfigHandlers(table: HandlerTable, services: DaemonServices): void {
  const { membership, settings, store, certificate, paths, peers } = services;
  const rows = () => nodeRows(membership.members);
  table.on(clusterConfigIndex, () => childrenOf(clusterConfigIndex, 'subdir'));
  table.on(clusterApiVersion, () => joinApiVersion);
  table.on(clusterNodes, () =>
    rows().map(({ name, nodeid, votes, address }) => ({
      node: name,
      name,
      nodeid: String(nodeid),
      quorum_votes: String(votes),
      ring0_addr: address,
    })),
  );
  table.on(clusterJoinInfo, ({ node = settings.node }) => {
    const members = requireMembers(membership.members);
    if (!members.nodes[node])
      throw new RyokanError('not-found', msg`[cluster.noSuchNode] no such node '${node}'`);
    return {
      config_digest: createHash('sha1')
        .update(store.get(membersPath)?.text ?? '')
        .digest('hex'),
      preferred_node: node,
      nodelist: rows().map(({ name, nodeid, votes, address, fingerprint }) => ({
        name,
        nodeid,
        quorum_votes: votes,
        ring0_addr: address,
        pve_addr: address,
        pve_fp: fingerprint,
      })),
      totem: totem(members),
    };
  });
  table.on(clusterTotem, () => (membership.members ? totem(membership.members) : {}));
  table.on(clusterVoters, async () => {
    if (!membership.members) return [];
    const loss = quorumLoss(paths);
    if (loss) throw loss;
    return (await membership.etcdMembers()).map(({ name, isLearner }) => ({
      name,
      started: name !== '' && !isLearner ? 1 : 0,
    }));
  });
  table.on(clusterQdevice, async () => {
    const witness = membership.members && (await witnessOf(membership.members));
    if (!witness) return {};
    return {
      Model: 'etcd',
      'QNetd host': `${urlHost(witness.address)}:${clientPort}`,
      State: witness.online ? 'Connected' : 'Connect failed',
    };
  });
  table.on(clusterJoinToken, async () => {
    requireMembers(membership.members);
    const hostname = joinHostPort({ address: nodeAddress(settings), port: settings.port });
    return {
      token: await makeJoinToken(store, settings.node),
      hostname,
      fingerprint: certificate.fingerprint,
    };
  });
  table.on(clusterAddNode, (params) => admit(services, params, services.ha.env.nodes()));
  table.on(clusterAdmit, ({ 'join-token': token, ...params }) => {
    assertValidJoinToken(store, settings.node, token);
    return admit(services, params, services.ha.env.nodes());
  });
  table.on(clusterPreview, ({ 'join-token': token, addresses, port = 8006 }) => {
    assertValidJoinToken(store, settings.node, token);
    return previewForApplicant(services, splitList(addresses), port);
  });
  table.on(clusterIsRemovedNode, ({ authority, 'with-guests': withGuests }) =>
    membership.hasRemoved(authority, withGuests) ? 1 : 0,
  );
  table.on(clusterMembershipState, async (): Promise<ResultOf<typeof clusterMembershipState>> => {
    const { members, removed, notUpToDate } = membership;
    if (!members) return { state: 'alone', behind: [] };
    const cluster = members.name;
    if (removed !== undefined) return { state: 'removed', cluster, removed, behind: [] };
    const witness = await witnessOf(members);
    return { state: 'member', cluster, ...(witness ? { witness } : {}), behind: notUpToDate };
  });
  table.on(
    clusterRenewCertificate,
    async () => {
      await membership.renewCertificate();
      return null;
    },
    { plan: () => membership.assertMember() },
  );
  const assertRemovable = async ({
    node,
    'with-guests': withGuests,
    override,
  }: ParamsOf<typeof clusterRemoveNode>) => {
    membership.assertRemovable(node);
    // A node that leaves has made these checks itself.
    if (withGuests) return;
    const objection = override ? undefined : await removalObjection(services, node);
    if (objection !== undefined) refuseOrWarn(objection, false);
    assertRemovalSparesGuests(services.store, node, services.ha.env.nodes());
  };
  table.on(
    clusterRemoveNode,
    async (params, { signal }) => {
      const { node, 'with-guests': withGuests } = params;
      await assertRemovable(params);
      // Do not wait for offline nodes. They learn of the removal when they come back.
      const offline = peers.offline();
      const remove = () => {
        // A node whose leave was interrupted becomes a member again, and would then lose the configs of its guests.
        if (withGuests) signal.throwIfAborted();
        return membership.remove(node, withGuests ? 'left' : 'removed', (name) => !offline.includes(name));
      };
      await (withGuests ? removeWithGuests(services, node, remove) : remove());
      await renewSharedKeys(services.store);
      return null;
    },
    { plan: assertRemovable },
  );
}

const totem = ({ name, version }: Members) => ({ cluster_name: name, config_version: String(version) });

function nodeRows(members: Members | undefined) {
  if (!members) return [];
  const voters = votersOf(members);
  return Object.entries(members.nodes).map(([name, { id, address, fingerprint }]) => ({
    name,
    nodeid: id,
    address,
    fingerprint,
    votes: voters.includes(name) ? 1 : 0,
  }));
}
