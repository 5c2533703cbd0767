/** Follows a request to the HA manager to its end. The task of a request ends as soon as it is submitted. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { hasStandbyMark } from '../guests/core/config/standby-mark.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { haGuests, isFrozenByDisarm } from '../guests/core/ha-start.ts';
import type { TaskContext } from '../tasks/task.ts';
import { waitUntil } from '../util/wait-until.ts';
import { haPaths, readConfiguration, vmidOf } from './configuration.ts';
import { changeResource, configuredSid } from './documents.ts';
import { errorStateReason, failedMoveReason, standbyLockReason } from './failover-outlook.ts';
import { parseCrmCommand } from './manager/crm-commands.ts';
import { armFirst } from './request-checks.ts';
import { readManagerStatus } from './status.ts';

export type HaRequest = { readonly vmid: number } & (
  | { readonly kind: 'start' | 'stop' }
  | { readonly kind: 'migrate'; readonly target: string }
);

/** 'working' means that an agent is stopping or moving the guest, which may take any time. */
export type RequestOutcome =
  { readonly phase: 'done' | 'working' } | { readonly phase: 'waiting' | 'failed'; readonly reason: AnyText };

const pollIntervalMs = 1000;
/** A request that no agent works on is reported as failed after this many polls. */
const maxWaitingPolls = 600;

/**
 * Resolves when HA has carried out a request, and rejects with the reason if it does not. The request must
 * already be visible in `store`. Otherwise it looks as if HA had dropped it.
 */
export async function waitForHaRequest(
  store: ConfigStore,
  request: HaRequest,
  signal: AbortSignal,
): Promise<void> {
  let waitingPolls = 0;
  const isDone = () => {
    const outcome = requestOutcome(store, request);
    if (outcome.phase === 'done') return true;
    if (outcome.phase === 'failed' || (outcome.phase === 'waiting' && ++waitingPolls >= maxWaitingPolls))
      throw new RyokanError('failed', outcome.reason);
    return false;
  };
  await waitUntil(isDone, { intervalMs: pollIntervalMs, signal });
}

type StartTask = Pick<TaskContext, 'user' | 'log' | 'signal'>;

/**
 * Sets the requested state of an HA guest to `started`. Returns false for other guests. A task that has to start the
 * guest itself calls this first, with the guest lock held, so that HA neither stops the guest nor starts it first.
 */
export async function requestHaStart(store: ConfigStore, vmid: number, task: StartTask): Promise<boolean> {
  if (!haGuests(store).has(vmid)) return false;
  task.log(msg`[ha.requestsStart] Requesting HA start for guest ${vmid}`);
  await changeResource(
    store,
    configuredSid(store, String(vmid)),
    { state: 'started' },
    { author: task.user },
  );
  return true;
}

/** Lets HA start the guest and waits for the outcome. Returns false if HA does not manage the guest. */
export async function startThroughHa(store: ConfigStore, vmid: number, task: StartTask): Promise<boolean> {
  if (isFrozenByDisarm(store, vmid)) throw new RyokanError('state', armFirst);
  if (!(await requestHaStart(store, vmid, task))) return false;
  await waitForHaRequest(store, { kind: 'start', vmid }, task.signal);
  return true;
}

export function requestOutcome(store: ConfigStore, request: HaRequest): RequestOutcome {
  // Read the queue first. The manager removes a command and records it in the status in one transaction.
  const commands = (store.get(haPaths.commands)?.text ?? '')
    .split('\n')
    .flatMap((line) => parseCrmCommand(line) ?? []);
  const manager = readManagerStatus(store);
  const owner = guestOwner(store, request.vmid)?.node ?? '';
  const { services } = readConfiguration({ resources: store.get(haPaths.resources)?.text }, () => owner);
  const service = [...services.values()].find(({ sid }) => vmidOf(sid) === request.vmid);
  if (!service || service.state === 'ignored')
    return { phase: 'failed', reason: msg`[ha.notManaged] It is not an HA resource` };
  const { sid } = service;
  const status = manager.service_status?.[sid];
  const state = status?.state ?? 'queued';
  const isDone =
    request.kind === 'migrate'
      ? owner === request.target && status?.target !== owner
      : request.kind === 'start'
        ? state === 'started' && status?.running === 1
        : state === 'stopped';
  if (isDone) return { phase: 'done' };
  if (state === 'error') return { phase: 'failed', reason: errorStateReason(sid) };
  if (request.kind === 'start' && hasStandbyMark(store, request.vmid))
    return { phase: 'failed', reason: standbyLockReason };
  const reason = msg`[ha.requestUnfinished] HA has not carried out the request (state ${state} on node '${owner}'). Check 'ha-manager status'`;
  const isNodeLost = ['unknown', 'fence', 'gone'].includes(manager.node_status?.[owner] ?? '');
  if (isNodeLost || state === 'freeze') return { phase: 'failed', reason };
  if (status?.target !== undefined || state === 'request_stop') return { phase: 'working' };
  const isPending =
    request.kind === 'migrate'
      ? status?.cmd !== undefined || commands.some((command) => 'sid' in command && command.sid === sid)
      : (service.state === 'started') === (request.kind === 'start');
  if (isPending && !manager.disarm) return { phase: 'waiting', reason };
  return { phase: 'failed', reason: status?.failed_target ? failedMoveReason(status.failed_target) : reason };
}
