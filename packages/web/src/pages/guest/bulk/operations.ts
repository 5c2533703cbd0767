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
import { type Can, canOnGuest } from '../../../api/privileges.ts';
import { queryClient } from '../../../api/query.ts';
import { type Guest, tagsOf } from '../../../api/rows.ts';
import { waitForTaskExit } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { translate } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { copyCalls } from '../actions/copy-calls.ts';
import { actionLabels, startAction } from '../actions/guest-run.ts';
import { backupOutcome } from './backup-log.ts';
import type { BulkOperation, Result } from './bulk-run.ts';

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

export const powerOperation = (action: PowerAction): BulkOperation => ({
  ...defaults,
  name: translate(actionLabels[action]),
  // The server refuses to start a running guest, but the guest is in the requested state.
  start: async (guest) =>
    action === 'start' && guest.status === 'running' ? null : startAction(guest, action),
});

export const hasMemoryState = ({ type, status }: Guest): boolean =>
  type === 'qemu' && (status === 'running' || status === 'paused');

export const snapshotOperation = (
  params: { snapname: string; description?: string; expire?: string },
  vmstate: boolean,
): BulkOperation => ({
  ...defaults,
  name: translate('bulk.snapshot'),
  limitsTasks: true,
  start: (guest) =>
    api.call(copyCalls(guest).take, {
      node: guest.node,
      vmid: guest.vmid,
      ...params,
      ...(hasMemoryState(guest) ? { vmstate } : {}),
    }),
});

export const tagOperation = (added: readonly string[], removed: readonly string[]): BulkOperation => ({
  ...defaults,
  name: translate('bulk.tagChange'),
  async start(guest) {
    const { node, vmid } = guest;
    // The digest keeps this change from overwriting a tag that another user adds meanwhile.
    const config = (await api.call(kindOf(guest).config, { node, vmid })) as Config;
    const before = tagsOf({ tags: String(config.tags ?? '').toLowerCase() });
    const tags = [...new Set([...before.filter((tag) => !removed.includes(tag)), ...added])].join(';');
    if (tags === before.join(';')) return null;
    return api.call(kindOf(guest).setConfig, {
      node,
      vmid,
      digest: config.digest,
      ...(tags ? { tags } : { delete: 'tags' }),
    });
  },
});

/** With the pool '', the guests leave their pools. */
export const poolOperation = (poolid: string): BulkOperation => ({
  ...defaults,
  name: translate('bulk.poolChange'),
  // All requests change the same document.
  concurrency: 1,
  async start({ vmid, pool = '' }) {
    if (pool === poolid) return null;
    const change = poolid ? { poolid, 'allow-move': true } : { poolid: pool, delete: true };
    return api.call(poolUpdate, { vms: String(vmid), ...change });
  },
});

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

/** Starts one task on each node, so that the backups, which can take hours, do not depend on the browser. */
export function backupOperation(guests: readonly Guest[], options: BackupOptions, can: Can): BulkOperation {
  // A node refuses the whole request if one of its guests is not permitted.
  const permitted = guests
    .map((guest) => cachedGuest(guest.vmid) ?? guest)
    .filter((guest) => canOnGuest(can, guest, 'VM.Backup'));
  const startOn = memoized((node: string) => {
    const vmid = permitted.flatMap((guest) => (guest.node === node ? guest.vmid : [])).join(',');
    return api.call(backupRun, { ...options, node, vmid });
  });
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
    async start({ vmid }) {
      const guest = permitted.find((candidate) => candidate.vmid === vmid);
      if (!guest) throw new Error(translate('reason.noPermission'));
      return startOn(guest.node);
    },
    follow: (guest, upid) => unlessNodeIsLost(guest, resultOf(guest.vmid, upid)),
  };
}
