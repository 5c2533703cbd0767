/** Handlers that list and undo actions. See undo/README.md. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { clusterTasks } from '@ryokan/api/methods/cluster/cluster.ts';
import { undoList, undoRun } from '@ryokan/api/methods/node/undo.ts';
import { trashList, trashRestore } from '@ryokan/api/methods/storage/trash.ts';
import { msg } from '@ryokan/api/text.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { runDryRun } from '../../../config-store/dry-run.ts';
import { firewallTrialRemainingMs } from '../../../network/firewall/trial.ts';
import { unusedVolumes, withVolume } from '../../../undo/guest-objects.ts';
import type { TaskRow } from '../../../undo/irreversible.ts';
import type { UndoRequest } from '../../../undo/objects.ts';
import {
  describeUndoable,
  findUndoable,
  nodeOfUndo,
  ownActions,
  requireRequests,
  type TrashRow,
  type Undoable,
  type UndoContext,
} from '../../../undo/undoable.ts';
import { KeyedQueue } from '../../../util/keyed-queue.ts';
import { authorize } from '../../authorize.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { dryRunEntry } from '../../dry-run.ts';
import { type Call, type HandlerTable, NestedRequests, type SendNested } from '../../handler-table.ts';

async function listOf<Row>(table: HandlerTable, id: string, call: Call): Promise<Row[]> {
  const entry = table.get(id);
  if (entry?.kind !== 'call') throw new Error(`no handler for ${id}`);
  return (await entry.handle({}, call)) as Row[];
}

async function undoContext(table: HandlerTable, services: DaemonServices, call: Call): Promise<UndoContext> {
  const trash = await listOf<TrashRow>(table, trashList.id, call);
  return { store: services.store, caller: call, trash, node: services.settings.node };
}

const restoreRequest = ({ node, id }: TrashRow): UndoRequest => ({
  method: trashRestore,
  params: { node, id },
});

export function undoHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, settings, membership } = services;

  table.on(undoList, async ({ id, limit = 20 }, call) => {
    // The last action may have gone through another node a moment ago. Without quorum, the replica has to do.
    await membership.catchUp().catch(() => undefined);
    const context = await undoContext(table, services, call);
    if (id === undefined)
      return ownActions(context, limit, await listOf<TaskRow>(table, clusterTasks.id, call));
    const undoable = await findUndoable(context, id);
    return undoable ? [describeUndoable(context, undoable)] : [];
  });

  async function prepare({ id }: ParamsOf<typeof undoRun>, call: Call) {
    await membership.catchUp();
    const undoable = await findUndoable(await undoContext(table, services, call), id);
    if (!undoable)
      throw new RyokanError(
        'not-found',
        msg`[undo.missing] '${id}' is not an action that can be undone. The timeline shows which actions can`,
      );
    const requests = requireRequests(call, undoable);
    const node = nodeOfUndo(undoable, requests) ?? settings.node;
    if (node !== settings.node)
      throw new RyokanError(
        'conflict',
        msg`[undo.otherNode] node '${node}' has to undo this action. Send the request there`,
      );
    return { undoable, requests };
  }

  /** Must run in a dry run, in which each request sees the writes of the previous ones. */
  async function rehearse(requests: readonly UndoRequest[], call: Call): Promise<void> {
    for (const { method, params } of requests) {
      const entry = table.get(method.id);
      if (!entry) throw new Error(`no handler for ${method.id}`);
      authorize(method.permission, params, call, services.access);
      await dryRunEntry(entry, requireValid(method.params, { ...params }) as Record<string, unknown>, call);
    }
  }

  /** A restored disk is an unused one, possibly under another name, and the requests may attach it. */
  async function restoreDisks(
    undoable: Undoable,
    call: Call,
    send: (request: UndoRequest) => Promise<unknown>,
  ) {
    const names = new Map<string, string>();
    for (const entry of undoable.trash) {
      const known = unusedVolumes(store, entry.vmid);
      await clusterClient(services, { pollMs: 100 }).waitForTask(String(await send(restoreRequest(entry))));
      const added = unusedVolumes(store, entry.vmid).filter((volid) => !known.includes(volid));
      for (const [index, former] of entry.volumes.entries()) names.set(former, added[index] ?? former);
    }
    const rest = await findUndoable(await undoContext(table, services, call), undoable.id);
    return (rest?.config?.requests() ?? []).map((request) => withVolume(request, names));
  }

  async function undo(params: ParamsOf<typeof undoRun>, call: Call, sendNested: SendNested) {
    const prepared = await prepare(params, call);
    const { undoable } = prepared;
    const send = (request: UndoRequest, isLast = false) =>
      sendNested(request, { reverts: undoable.id, ...(isLast ? {} : { isPartial: true }) });
    const [entry, ...others] = undoable.trash;
    if (entry && others.length === 0 && prepared.requests.length === 0)
      return { upid: String(await send(restoreRequest(entry), true)) };
    const requests = entry ? await restoreDisks(undoable, call, send) : prepared.requests;
    await runDryRun(store, () => rehearse(requests, call));
    for (const request of requests) await send(request, request === requests.at(-1));
    const mayBeOnTrial = requests.some(({ method }) => /^(?:cluster|nodes)\.firewall\./.test(method.id));
    return call.confirms && mayBeOnTrial && firewallTrialRemainingMs(services) ? { trial: 1 } : {};
  }

  // A double click must not insert a rule twice.
  const queue = new KeyedQueue();
  table.on(
    undoRun,
    (params, call) => new NestedRequests((send) => queue.run([params.id], () => undo(params, call, send))),
    {
      async plan(params, call) {
        const { undoable, requests } = await prepare(params, call);
        await rehearse(undoable.trash.length > 0 ? undoable.trash.map(restoreRequest) : requests, call);
      },
    },
  );
}
