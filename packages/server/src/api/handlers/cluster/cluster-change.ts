/**
 * Handlers for creating, joining and leaving a cluster, the preflight checks for these operations, and this
 * node's cluster addresses.
 */
import { lookup } from 'node:dns/promises';
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  clusterChangeCheck,
  clusterCreate,
  clusterJoin,
  clusterJoinCheck,
  clusterLeave,
  clusterSetLinks,
} from '@ryokan/api/methods/cluster/cluster-config.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { addressesOf } from '../../../cluster/members-document.ts';
import type { Self } from '../../../cluster/membership.ts';
import { readNodeCertificate } from '../../../cluster/pki/node-certificate.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { purgeResource } from '../../../ha/documents.ts';
import { nodeAddress } from '../../../host/node-settings.ts';
import {
  assertChecksPassed,
  checkClusterCreation,
  checkLink,
  checkNodeRemoval,
} from '../../../node/join/change-checks.ts';
import { joinCluster, prepareJoin } from '../../../node/join/join-task.ts';
import type { Check } from '../../../node/join/preflight.ts';
import { keptReplicaNotices, replicatedGuests } from '../../../replication/target/after-leave.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { HandlerTable } from '../../handler-table.ts';

const link = Type.Object({
  address: Type.String({ defaultKey: true }),
  priority: Type.Optional(Type.Integer()),
});

interface Links {
  readonly link0?: string | undefined;
  readonly link1?: string | undefined;
}

async function selfOf({ settings, paths }: Services, links: Links): Promise<Self> {
  const address = await addressIn('link0', links.link0);
  const address1 = await addressIn('link1', links.link1);
  return {
    address: address ?? nodeAddress(settings),
    ...(address1 === undefined ? {} : { address1 }),
    port: settings.port,
    fingerprint: readNodeCertificate(paths.pki).fingerprint,
  };
}

/** Resolves a link parameter to an IP address, because etcd cannot listen on a host name. */
async function addressIn(parameter: string, text: string | undefined): Promise<string | undefined> {
  if (text === undefined) return undefined;
  const { address } = parsePropertyString(link, text);
  const found = await lookup(address).catch(() => undefined);
  if (found) return found.address;
  throw new ParameterError({ [parameter]: msg('cluster.unknownName')`'${address}' has no address` });
}

export function clusterTaskHandlers(table: HandlerTable, services: Services): void {
  const { membership, settings } = services;
  table.onTask(clusterCreate, {
    check: () => membership.assertStandalone(),
    run: async ({ clustername, ...links }, task) => {
      const self = await selfOf(services, links);
      await runChecksInTask(task, (report) => checkClusterCreation(services, self, report));
      task.log(
        msg(
          'cluster.creating',
        )`Creating cluster '${clustername}' with node '${settings.node}' at ${self.address}`,
      );
      await membership.createCluster(clustername, self);
      task.log(
        msg('cluster.created')`The configuration of this node is now the configuration of the cluster`,
      );
    },
  });
  table.onTask(clusterJoin, {
    check: ({ password, 'join-token': token }) => {
      if (membership.removed === undefined) membership.assertStandalone();
      if (password === undefined && token === undefined)
        throw new ParameterError({
          password: msg('cluster.needsLogin')`specify the password of root@pam on that node, or a join token`,
        });
    },
    run: async (
      { hostname, fingerprint, password, otp, resolve, force, 'join-token': token, ...links },
      task,
    ) => {
      if (membership.removed !== undefined) {
        const backup = await membership.leave(false);
        task.log(
          msg(
            'cluster.leftFormer',
          )`This node has left its former cluster; its configuration there is kept in ${backup}`,
        );
      }
      const target = { hostname, fingerprint, password, otp, token };
      const request = {
        target,
        self: await selfOf(services, links),
        resolve: resolve === true,
        force: force === true,
      };
      await joinCluster(services, request, task);
    },
  });
  table.onTask(clusterLeave, {
    check: () => membership.assertMember(),
    run: async ({ force }, task) => {
      // Skip the checks for a forced leave, where the other nodes may be unreachable, and for a node that
      // they have already removed.
      if (!force && membership.removed === undefined)
        await runChecksInTask(task, (report) =>
          checkNodeRemoval(services, { name: settings.node, how: 'left' }, report),
        );
      task.log(msg('cluster.leaving')`'${settings.node}' leaves the cluster; its guests keep running`);
      // If the other nodes are lost, the replicas here are the last copies, and recovering them needs the guests' configuration.
      const recoverable = force ? replicatedGuests(services) : new Set<number>();
      const backup = await membership.leave(force === true, recoverable);
      // A single node cannot fence the lost one, so HA would block the start of these guests forever.
      for (const vmid of recoverable)
        if (guestOwner(services.store, vmid)?.node !== settings.node)
          await purgeResource(services.store, vmid, task.user);
      task.log(
        msg('cluster.left')`This node runs alone now. The configuration of the cluster is kept in ${backup}`,
      );
      for (const notice of keptReplicaNotices(services)) task.log(notice);
    },
  });
}

/**
 * Runs preflight checks and logs each result to the task as it arrives. Rejects if any check fails, before
 * anything is changed.
 */
async function runChecksInTask(
  task: TaskContext,
  runChecks: (report: (result: Check) => void) => Promise<void>,
): Promise<void> {
  const checks: Check[] = [];
  await runChecks((result) => {
    checks.push(result);
    if (result.state === 'ok') task.log(result.text);
    else if (result.state === 'warning') task.warn(result.text);
  });
  assertChecksPassed(checks);
}

/** Registers the handlers that run in the daemon. */
export function clusterChangeHandlers(table: HandlerTable, services: Services): void {
  const { membership, settings } = services;
  table.on(clusterJoinCheck, async ({ 'join-token': token, link0, link1, ...target }) => {
    const checks: Check[] = [];
    const request = { target: { ...target, token }, self: await selfOf(services, { link0, link1 }) };
    const { client, plan, preview } = await prepareJoin(services, request, (result) => checks.push(result));
    return {
      cluster: preview.cluster,
      checks: checks.map(checkRow),
      blockers: plan.blockers.map(wire),
      conflicts: plan.conflicts.map(wire),
      notes: plan.notes.map(wire),
      token: client.token,
    };
  });
  table.on(clusterChangeCheck, async ({ change, node = settings.node, ...links }) => {
    const checks: Check[] = [];
    const report = (result: Check) => void checks.push(result);
    if (change === 'create') {
      membership.assertStandalone();
      await checkClusterCreation(services, await selfOf(services, links), report);
    } else {
      if (change === 'remove') membership.assertRemovable(node);
      const name = change === 'remove' ? node : settings.node;
      await checkNodeRemoval(services, { name, how: change === 'remove' ? 'removed' : 'left' }, report);
    }
    return { checks: checks.map(checkRow) };
  });
  const resolveLinks = async ({ link0, link1, delete: removed }: ParamsOf<typeof clusterSetLinks>) => {
    membership.assertMember();
    const self = membership.members?.nodes[settings.node];
    const address = (await addressIn('link0', link0)) ?? self?.address ?? nodeAddress(settings);
    const address1 = (await addressIn('link1', link1)) ?? (removed ? undefined : self?.address1);
    const links = { address, ...(address1 === undefined ? {} : { address1 }) };
    assertChecksPassed(
      await Promise.all(addressesOf(links).map((linkAddress) => checkLink(linkAddress, settings.listen, []))),
    );
    return links;
  };
  table.on(
    clusterSetLinks,
    async (params) => {
      await membership.setLinks(await resolveLinks(params));
      return null;
    },
    { plan: async (params) => void (await resolveLinks(params)) },
  );
}

const checkRow = ({ state, text }: Check) => ({ state, ...wire(text) });

const wire = (text: Text) => ({ text: text.text, message: text.toJSON() });
