/** Handlers for cluster-wide bulk actions on guests. */

import { ParameterError } from '@ryokan/api/errors.ts';
import {
  bulkGuestIndex,
  bulkIndex,
  bulkMigrate,
  bulkShutdown,
  bulkStart,
  bulkSuspend,
  nodeMigrateall,
  nodeSuspendall,
} from '@ryokan/api/methods/guests/bulk-action.ts';
import { haBalance, haRebalance } from '@ryokan/api/methods/ha/ha-status.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import {
  actOnGuests,
  type BulkAction,
  migrateAction,
  shutdownAction,
  startAction,
  suspendAction,
} from '../../../guests/bulk-action.ts';
import { vmidsWithoutImportClaims } from '../../../guests/core/config/import-claim.ts';
import { guestOwner, requireGuestOwner, usedVmids } from '../../../guests/core/guest-store.ts';
import { warnOfAbsentGuests } from '../../../guests/startup-order.ts';
import { guestsKeptRunning } from '../../../ha/kept-running.ts';
import { type HaRequest, waitForHaRequest } from '../../../ha/request-outcome.ts';
import type { Services } from '../../../node/services.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { authorizeGuests } from '../../policy/guest-list.ts';

/** Runs the action. The call for an HA guest becomes a request to the HA manager, so this also waits for HA. */
export function actWithHa(
  services: Services,
  vmids: readonly number[],
  action: BulkAction,
  task: TaskContext,
): Promise<number> {
  return actOnGuests(services, vmids, action, task, async (vmid, upid, { target }) => {
    const type = parseUpid(upid)?.type;
    const waitFor = async (request: HaRequest) => {
      // The guest's node has submitted the request.
      await services.membership.catchUp();
      await waitForHaRequest(services.store, request, task.signal);
    };
    if (type === 'hastart') await waitFor({ kind: 'start', vmid });
    if (type === 'hastop') await waitFor({ kind: 'stop', vmid });
    if (type === 'hamigrate') await waitFor({ kind: 'migrate', vmid, target: String(target) });
  });
}

/** As in Proxmox VE, a guest that fails causes only a warning. */
const act = async (...args: Parameters<typeof actWithHa>): Promise<void> => void (await actWithHa(...args));

export function bulkActionHandlers(table: HandlerTable, services: Services): void {
  const { store, membership } = services;
  const chosen = (vms: readonly number[] | undefined) => vms ?? [...usedVmids(store)].sort((a, b) => a - b);
  const assertTargetNode = (target: string) => {
    if (!membership.members?.nodes[target])
      throw new ParameterError({ target: msg`[cluster.noSuchNode] no such node '${target}'` });
  };
  table.onTask(bulkStart, {
    check: ({ vms }, call) => authorizeGuests(call, vms, 'VM.PowerMgmt'),
    run: ({ vms, timeout, ...params }, task) =>
      act(services, vms ?? vmidsWithoutImportClaims(store), startAction(timeout, workersOf(params, 4)), task),
  });
  const isKeptByHa = (vmid: number) => guestsKeptRunning(services).has(vmid);
  table.onTask(bulkShutdown, {
    check: ({ vms }, call) => authorizeGuests(call, vms, 'VM.PowerMgmt'),
    run: ({ vms, timeout = 180, 'force-stop': forceStop = true, ...params }, task) =>
      act(
        services,
        chosen(vms),
        shutdownAction({ timeout, forceStop }, workersOf(params, 4), isKeptByHa),
        task,
      ),
  });
  table.onTask(bulkSuspend, {
    check: ({ vms, statestorage }, call) => {
      authorizeGuests(call, vms, 'VM.PowerMgmt');
      if (statestorage !== undefined) call.authorize(`/storage/${statestorage}`, ['Datastore.AllocateSpace']);
    },
    run: ({ vms, 'to-disk': todisk = false, statestorage, ...params }, task) => {
      const options = { todisk, ...(statestorage === undefined ? {} : { statestorage }) };
      return act(services, chosen(vms), suspendAction(options, workersOf(params, 4)), task);
    },
  });
  const ofNode = (vms: string | undefined, node: string) =>
    chosen(listOf(vms)).filter((vmid) => guestOwner(store, vmid)?.node === node);
  table.onTask(nodeSuspendall, {
    check: ({ vms }, call) => authorizeGuests(call, listOf(vms), 'VM.PowerMgmt'),
    run({ vms, node, ...params }, task) {
      warnOfAbsentGuests(services, listOf(vms), task);
      const action = suspendAction({ todisk: true }, workersOf(params, 4));
      // Silently skip guests whose type cannot be suspended. If the caller listed such a guest explicitly,
      // keep it so that it gets a warning.
      const isWanted = (vmid: number) =>
        vms !== undefined || requireGuestOwner(store, vmid).type in action.requests;
      return act(services, ofNode(vms, node).filter(isWanted), action, task);
    },
  });
  const notOnTarget = (vmids: readonly number[], target: string) =>
    vmids.filter((vmid) => guestOwner(store, vmid)?.node !== target);
  table.onTask(bulkMigrate, {
    check: ({ vms, target }, call) => {
      authorizeGuests(call, vms, 'VM.Migrate');
      assertTargetNode(target);
    },
    run: ({ vms, target, ...params }, task) =>
      act(
        services,
        notOnTarget(chosen(vms), target),
        migrateAction(target, params, workersOf(params, 1)),
        task,
      ),
  });
  table.onTask(nodeMigrateall, {
    check: ({ vms, target, node }, call) => {
      authorizeGuests(call, listOf(vms), 'VM.Migrate');
      assertTargetNode(target);
      if (target === node)
        throw new ParameterError({ target: msg`[migration.sameNode] target is local node.` });
    },
    run: ({ vms, target, node, ...params }, task) => {
      warnOfAbsentGuests(services, listOf(vms), task);
      return act(services, ofNode(vms, node), migrateAction(target, params, workersOf(params, 1)), task);
    },
  });
  balanceHandler(table, services, assertTargetNode);
}

function balanceHandler(
  table: HandlerTable,
  services: Services,
  assertTargetNode: (node: string) => void,
): void {
  const read = (moves: readonly string[]) =>
    moves.map((move) => {
      const [vmid = '', node = ''] = move.split(':');
      return [Number(vmid), node] as const;
    });
  table.onTask(haRebalance, {
    check: ({ moves }, call) => {
      const chosen = moves && read(moves);
      authorizeGuests(
        call,
        chosen?.map(([vmid]) => vmid),
        'VM.Migrate',
      );
      for (const [, node] of chosen ?? []) assertTargetNode(node);
    },
    async run({ moves }, task) {
      const plan = async () => {
        const client = clusterClient(services, { signal: task.signal });
        const now = await client.getOnce(services.settings.node, haBalance, {});
        return now.moves.map(({ vmid, target }) => [vmid, target] as const);
      };
      // Migrate one guest at a time, in plan order, because each move is planned on top of the previous
      // moves.
      for (const [vmid, target] of moves ? read(moves) : await plan()) {
        if (guestOwner(services.store, vmid)?.node === target) continue;
        task.log(msg`[ha.rebalances] migrating guest ${vmid} to node '${target}'`);
        await act(services, [vmid], migrateAction(target, {}, 1), task);
      }
    },
  });
}

/** Registers the directory listings, which only the daemon serves. */
export function bulkIndexHandlers(table: HandlerTable): void {
  table.on(bulkIndex, () => childrenOf(bulkIndex, 'name'));
  table.on(bulkGuestIndex, () => childrenOf(bulkGuestIndex, 'name'));
}

const listOf = (text: string | undefined): number[] | undefined =>
  text === undefined ? undefined : splitList(text).map(Number);

const workersOf = (
  params: { readonly 'max-workers'?: number | undefined; readonly maxworkers?: number | undefined },
  fallback: number,
): number => params['max-workers'] ?? params.maxworkers ?? fallback;
