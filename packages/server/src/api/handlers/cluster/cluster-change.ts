/**
 * Handlers for creating, joining and leaving a cluster, the preflight checks for these operations, and this
 * node's cluster addresses.
 */

import { ParameterError } from '@ryokan/api/errors.ts';
import {
  clusterChangeCheck,
  clusterCreate,
  clusterLeave,
  clusterRenumber,
  clusterSetLinks,
} from '@ryokan/api/methods/cluster/cluster-config.ts';
import { clusterJoin, clusterJoinCheck } from '@ryokan/api/methods/cluster/cluster-join.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { renumberingFile } from '../../../cluster/links/renumbering.ts';
import type { Services } from '../../../node/services.ts';
import {
  assertRemovalSparesGuests,
  checkClusterCreation,
  checkNodeRemoval,
} from '../../../procedures/join/change-checks.ts';
import { withLeaveLock } from '../../../procedures/join/interrupted-leave.ts';
import { joinCluster, prepareJoin } from '../../../procedures/join/join-task.ts';
import { resolveLinks, resolveRenumbering, selfOf } from '../../../procedures/join/links.ts';
import {
  createCluster,
  leaveCluster,
  leaveFormerCluster,
} from '../../../procedures/join/membership-tasks.ts';
import type { Check } from '../../../procedures/join/preflight.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function clusterTaskHandlers(table: HandlerTable, services: Services): void {
  const { membership } = services;
  table.onTask(clusterCreate, {
    check: () => membership.assertStandalone(),
    run: ({ clustername, ...links }, task) => createCluster(services, clustername, links, task),
  });
  table.onTask(clusterJoin, {
    check: ({ password, 'join-token': token }) => {
      if (membership.removed === undefined) membership.assertStandalone();
      if (password === undefined && token === undefined)
        throw new ParameterError({
          password: msg`[cluster.needsLogin] specify the password of root@pam on that node, or a join token`,
        });
    },
    run: async (
      { hostname, fingerprint, password, otp, resolve, force, 'join-token': token, ...links },
      task,
    ) => {
      await withLeaveLock(services, () => leaveFormerCluster(services, task));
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
    run: (params, task) => withLeaveLock(services, () => leaveCluster(services, params, task)),
  });
}

/** Registers the handlers that run in the daemon. */
export function clusterChangeHandlers(table: HandlerTable, services: DaemonServices): void {
  const { membership, settings } = services;
  table.on(clusterJoinCheck, async ({ 'join-token': token, link0, link1, ...target }) => {
    const checks: Check[] = [];
    const request = { target: { ...target, token }, self: await selfOf(services, { link0, link1 }) };
    const { client, plan, preview, review } = await prepareJoin(services, request, (result) =>
      checks.push(result),
    );
    return {
      cluster: preview.cluster,
      checks: checks.map(checkRow),
      blockers: plan.blockers.map(wire),
      conflicts: plan.conflicts.map(wire),
      notes: plan.notes.map(wire),
      files: review,
      token: client.token,
    };
  });
  table.on(clusterChangeCheck, async ({ change, node = settings.node, override, ...links }) => {
    const checks: Check[] = [];
    const report = (result: Check) => void checks.push(result);
    if (change === 'create') {
      membership.assertStandalone();
      await checkClusterCreation(services, await selfOf(services, links), report);
    } else {
      if (change === 'remove') {
        membership.assertRemovable(node);
        assertRemovalSparesGuests(services.store, node, services.ha.env.nodes());
      }
      const name = change === 'remove' ? node : settings.node;
      await checkNodeRemoval(
        services,
        { name, how: change === 'remove' ? 'removed' : 'left', override },
        report,
      );
    }
    return { checks: checks.map(checkRow) };
  });
  table.on(
    clusterRenumber,
    async ({ addresses }) => {
      await renumberingFile.write(services.paths, await resolveRenumbering(services, addresses));
      // The quorum returns only after the other nodes have been told too.
      void membership.announce();
      return null;
    },
    { plan: async ({ addresses }) => void (await resolveRenumbering(services, addresses)) },
  );
  table.on(
    clusterSetLinks,
    async (params) => {
      await membership.setLinks(await resolveLinks(services, params));
      return null;
    },
    { plan: async (params) => void (await resolveLinks(services, params)) },
  );
}

const checkRow = ({ state, text }: Check) => ({ state, ...wire(text) });

const wire = (text: Text) => ({ text: text.text, message: text.toJSON() });
