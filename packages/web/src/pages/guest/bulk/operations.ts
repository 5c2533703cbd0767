/** The operations that a bulk action can apply to each guest. */

import type { ParamsOf } from '@ryokan/api/method.ts';
import { poolUpdate } from '@ryokan/api/methods/access/pools.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { taskLog } from '@ryokan/api/methods/node/tasks.ts';
import { parseUpid, taskOutcome } from '@ryokan/api/schema/upid.ts';
import { textIn } from '@ryokan/api/text.ts';
import { kindOf, type PowerAction } from '../../../api/guest-kinds.ts';
import { cachedGuest } from '../../../api/guest-names.ts';
import { followHaRequest, isHaRequest } from '../../../api/ha-requests.ts';
import type { Config } from '../../../api/hooks.ts';
import { queryClient } from '../../../api/query.ts';
import { type ApiRequest, requestOf, sendRequests } from '../../../api/request.ts';
import { type Guest, tagsOf } from '../../../api/rows.ts';
import { waitForTaskExit } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { translate } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { copyCalls } from '../actions/copy-calls.ts';
import { actionLabels, actionRequest } from '../actions/guest-run.ts';
import { backupOutcome } from './backup-log.ts';
import type { Result } from './bulk-progress.ts';
import type { BulkOperation } from './bulk-run.ts';

const done: Result = { state: 'done' };
const failed = (reason: string): Result => ({ state: 'failed', reason });
const unknown = (): Result => ({ state: 'unknown', reason: translate('bulk.unknown') });

async function taskResult({ vmid, node }: Guest, upid: string): Promise<Result> {
  const exit = await waitForTaskExit(upid);
  const hasWarnings = taskOutcome(exit) === 'warning';
  if (taskOutcome(exit) === 'failed') return failed(localized(exit));
  const type = parseUpid(upid)?.type ?? '';
  if (isHaRequest(type)) {
    const result = await followHaRequest(type, vmid, node);
    if (result.state === 'unfinished') return { state: 'unknown', reason: translate('bulk.haUnfinished') };
    if (result.state === 'failed') {
      const reason = result.task && textIn(result.task, 'status');
      return failed(reason ? localized(reason) : translate('bulk.haFailed'));
    }
  }
  return hasWarnings ? { state: 'warned', reason: translate('bulk.warned') } : done;
}

/** A node that goes down never reports the end of a task, which must not delay the other results. */
function unlessNodeIsLost(guest: Guest, result: Promise<Result>): Promise<Result> {
  let unsubscribe: () => void = () => undefined;
  const lost = new Promise<Result>((resolve) => {
    unsubscribe = queryClient.getQueryCache().subscribe(() => {
      if (cachedGuest(guest.vmid)?.status === 'unknown') resolve(unknown());
    });
  });
  return Promise.race([result.catch(unknown), lost]).finally(unsubscribe);
}

export const defaults: Pick<BulkOperation, 'concurrency' | 'follow'> = {
  concurrency: 4,
  follow: (guest, upid) => unlessNodeIsLost(guest, taskResult(guest, upid)),
};

/** An operation with at most one request for each guest. Its dialog can show those requests. */
export const operationOf = (
  name: string,
  requestFor: (guest: Guest) => ApiRequest | undefined,
  options: Partial<BulkOperation> = {},
) => ({
  ...defaults,
  name,
  requestFor,
  start: async (guest: Guest) => sendRequests(requestFor(guest)),
  ...options,
});

export const powerOperation = (action: PowerAction) =>
  operationOf(translate(actionLabels[action]), (guest) =>
    // The server refuses to start a running guest, but the guest is in the requested state.
    action === 'start' && guest.status === 'running' ? undefined : actionRequest(guest, action),
  );

export const hasMemoryState = ({ type, status }: Guest): boolean =>
  type === 'qemu' && (status === 'running' || status === 'paused');

export const snapshotOperation = (
  params: { snapname: string; description?: string; expire?: string },
  vmstate: boolean,
) =>
  operationOf(
    translate('bulk.snapshot'),
    (guest) =>
      requestOf(copyCalls(guest).take, {
        node: guest.node,
        vmid: guest.vmid,
        ...params,
        ...(hasMemoryState(guest) ? { vmstate } : {}),
      }),
    { limitsTasks: true },
  );

export function tagOperation(added: readonly string[], removed: readonly string[]) {
  const requestFor = (guest: Guest, config?: Config) => {
    const { node, vmid } = guest;
    const before = tagsOf({ tags: String((config ?? guest).tags ?? '').toLowerCase() });
    const tags = [...new Set([...before.filter((tag) => !removed.includes(tag)), ...added])].join(';');
    if (tags === before.join(';')) return undefined;
    const change = tags ? { tags } : { delete: 'tags' };
    return requestOf(kindOf(guest).setConfig, { node, vmid, digest: config?.digest, ...change });
  };
  return operationOf(translate('bulk.tagChange'), (guest) => requestFor(guest), {
    async start(guest) {
      // The digest keeps this change from overwriting a tag that another user adds meanwhile.
      const config = await api.call(kindOf(guest).config, { node: guest.node, vmid: guest.vmid });
      return sendRequests(requestFor(guest, config as Config));
    },
  });
}

/** With the pool '', the guests leave their pools. */
export function poolOperation(poolid: string) {
  const requestFor = ({ vmid, pool = '' }: Guest) => {
    const change = poolid ? { poolid, 'allow-move': true } : { poolid: pool, delete: true };
    return pool === poolid ? undefined : requestOf(poolUpdate, { vms: String(vmid), ...change });
  };
  // All requests change the same document.
  return operationOf(translate('bulk.poolChange'), requestFor, { concurrency: 1 });
}

export function memoized<K, T>(compute: (key: K) => T): (key: K) => T {
  const results = new Map<K, T>();
  return (key) => {
    const result = results.get(key) ?? compute(key);
    results.set(key, result);
    return result;
  };
}

export type BackupOptions = Pick<
  ParamsOf<typeof backupRun>,
  'storage' | 'mode' | 'protected' | 'remove' | 'notes-template'
>;

export function backupRequest(node: string, guests: readonly Guest[], options: BackupOptions) {
  const vmid = guests.flatMap((guest) => (guest.node === node ? guest.vmid : [])).join(',');
  return requestOf(backupRun, { ...options, node, vmid });
}

/** Starts one task on each node, so that the backups, which can take hours, do not depend on the browser. */
export function backupOperation(guests: readonly Guest[], options: BackupOptions): BulkOperation {
  const startOn = memoized((node: string) => sendRequests(backupRequest(node, guests, options)));
  const endOf = memoized(async (upid: string) => {
    const exit = await waitForTaskExit(upid);
    const node = parseUpid(upid)?.node ?? '';
    return { exit, lines: await api.call(taskLog, { node, upid, start: 0, limit: 0, texts: true }) };
  });
  const resultOf = async (vmid: number, upid: string): Promise<Result> => {
    const { exit, lines } = await endOf(upid);
    const outcome = backupOutcome(lines, vmid);
    if (outcome) return { state: outcome.state, reason: outcome.reasons.map(localized).join('\n') };
    return taskOutcome(exit) === 'failed' ? failed(localized(exit)) : unknown();
  };
  return {
    name: translate('bulk.backup'),
    concurrency: guests.length,
    // A guest that has migrated since is in the request to its former node.
    start: (guest) => startOn(guests.find(({ vmid }) => vmid === guest.vmid)?.node ?? guest.node),
    follow: (guest, upid) => unlessNodeIsLost(guest, resultOf(guest.vmid, upid)),
  };
}
