/** Asks Ceph whether it can spare daemons. A timeout or an unreadable response counts as unsafe. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, joinTexts, msg, toSingleLine } from '@ryokan/api/text.ts';
import { rootUser } from '../../access/user-config.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { cephAttempt, cephQuery } from '../command.ts';
import { type CephDaemon, daemonName } from '../daemons/daemon.ts';
import { disposablePools } from '../pools/manager-pool.ts';
import { groupFlags, type OsdMap } from '../status/ceph-output.ts';
import { degradedGroupObjection, readDegradedGroups } from './degraded-groups.ts';
import { heldDaemons, idsOfType, readHolds } from './holds.ts';
import type { OsdDump } from './noout.ts';
import { strayCopyObjection } from './stray-copies.ts';

export interface SafetyRequest {
  readonly action: 'stop' | 'destroy';
  readonly daemons: readonly CephDaemon[];
  readonly override?: boolean | undefined;
}

type Store = Pick<CephServices, 'store'>;

export function authorizeOverride(user: string, override: boolean | undefined): void {
  if (!override || user === rootUser) return;
  throw new RyokanError(
    'forbidden',
    msg`[ceph.overrideNeedsRoot] only root@pam can override a safety check of Ceph`,
  );
}

/**
 * Throws unless Ceph can spare the daemons. The caller must hold the Ceph lock until it has made its change. To stop
 * daemons that Ceph still uses, call `stopServices`, which also covers the time until Ceph has noticed the stop.
 * With `override`, the objection becomes a task warning. Without a task, the caller must call `authorizeOverride`.
 */
export async function assertSafe(services: Store, request: SafetyRequest, task?: CephTask): Promise<void> {
  if (task) authorizeOverride(task.user, request.override);
  else if (request.override) return;
  const objection = await findObjection(services, request, task?.signal);
  if (objection !== undefined) refuseOrWarn(objection, request.override, task?.warn);
}

export const overriddenText = (objection: AnyText) =>
  msg`[ceph.overridden] Safety check overridden: ${objection}`;

export const refusalText = (objection: AnyText) =>
  msg`[ceph.unsafe] ${objection}. To continue anyway, root@pam can use the option override`;

export function refuseOrWarn(
  objection: AnyText,
  override: boolean | undefined,
  warn?: CephTask['warn'],
): void {
  if (!override) throw new RyokanError('state', refusalText(objection));
  warn?.(overriddenText(objection));
}

/** Returns why the action is not safe, or undefined if it is. Without quorum, it ends after one timeout. */
export async function findObjection(
  { store }: Store,
  { action, daemons }: SafetyRequest,
  signal?: AbortSignal,
): Promise<AnyText | undefined> {
  // Managers hold no data, and guests do not need them.
  const checks = (['mon', 'osd', 'mds'] as const).map(async (type): Promise<AnyText | undefined> => {
    const ids = idsOfType(daemons, type);
    if (ids.length === 0) return undefined;
    const held = idsOfType(heldDaemons(readHolds(store)), type).filter((id) => !ids.includes(id));
    if (type === 'osd' && action === 'destroy') return destroyObjection(store, ids, signal);
    const reason =
      type === 'mon'
        ? monitorObjection(await cephQuery<QuorumStatus>(['quorum_status'], { signal }), action, ids, held)
        : await stopObjections[type](store, [...ids, ...held], signal);
    if (reason === undefined || held.length === 0) return reason;
    const names = held.map((id) => daemonName({ type, id })).join(', ');
    return msg`[ceph.withHeld] ${reason} (counted as stopped: ${names})`;
  });
  const unknown = (error: unknown) =>
    msg`[ceph.safetyUnknown] the state of Ceph is unknown: ${textOf(error)}`;
  const reasons = (await Promise.all(checks.map((check) => check.catch(unknown)))).flatMap(
    (text) => text ?? [],
  );
  signal?.throwIfAborted();
  if (reasons.length === 0) return undefined;
  const [names, reason] = [daemons.map(daemonName).join(', '), joinTexts(reasons, '; ')];
  return action === 'stop'
    ? msg`[ceph.unsafeToStop] it is not safe to stop ${names}: ${reason}`
    : msg`[ceph.unsafeToDestroy] it is not safe to destroy ${names}: ${reason}`;
}

export interface QuorumStatus {
  readonly quorum_names: readonly string[];
  readonly monmap: { readonly mons: readonly { readonly name: string }[] };
}

/** The rule of `ceph mon ok-to-stop` and `ok-to-rm`. The latter cannot take held monitors into account. */
export function monitorObjection(
  { quorum_names: quorum, monmap }: QuorumStatus,
  action: SafetyRequest['action'],
  ids: readonly string[],
  held: readonly string[],
): AnyText | undefined {
  const members = monmap.mons.filter(({ name }) => action === 'stop' || !ids.includes(name)).length;
  const remaining = quorum.filter((name) => !ids.includes(name) && !held.includes(name)).length;
  if (remaining * 2 > members) return undefined;
  return msg`[ceph.monitorsNeeded] only ${remaining} of ${members} monitors would run, and Ceph stops without a majority. Start or add a monitor first`;
}

/** Returns true if the other monitors would lack a majority even if all of them ran, so that waiting cannot help. */
export async function includesEssentialMonitor(
  daemons: readonly CephDaemon[],
  signal?: AbortSignal,
): Promise<boolean> {
  const ids = idsOfType(daemons, 'mon');
  if (ids.length === 0) return false;
  const { monmap } = await cephQuery<QuorumStatus>(['quorum_status'], { signal });
  const allRunning = { monmap, quorum_names: monmap.mons.map(({ name }) => name) };
  return monitorObjection(allRunning, 'stop', ids, []) !== undefined;
}

const holdsNoData = (store: Store['store'], map: OsdMap): boolean =>
  disposablePools(store, map).length === map.pools.length;

/** Returns the explanation of Ceph if it refuses, or undefined if it agrees or no data is at risk. */
async function refusalOf(
  store: Store['store'],
  args: readonly string[],
  signal: AbortSignal | undefined,
): Promise<AnyText | undefined> {
  const { code, text } = await cephAttempt(args, { signal });
  if (code === 0) return undefined;
  // Ceph also protects the manager's own pool, which would keep the last OSDs of an empty cluster forever.
  if (args[0] === 'osd') {
    const map = await cephQuery<OsdMap>(['osd', 'dump'], { signal });
    if (holdsNoData(store, map)) return undefined;
  }
  return toSingleLine(text.replace(/^Error E[A-Z]+: /m, ''));
}

/** `ok-to-stop` ignores the flag `nodown`, with which clients keep waiting for an OSD that has stopped. */
function nodownObjection({ flags, osds }: OsdDump, flagsOfGroups: readonly string[], ids: readonly string[]) {
  const staysUp = osds.some(
    ({ osd, up, state }) =>
      up === 1 &&
      ids.includes(String(osd)) &&
      [...flags.split(','), ...flagsOfGroups, ...state].includes('nodown'),
  );
  if (!staysUp) return undefined;
  return msg`[ceph.nodownBlocks] the flag nodown is set, so guests would wait for the stopped OSDs. Clear the flag first`;
}

async function osdStopObjection(
  store: Store['store'],
  ids: readonly string[],
  signal: AbortSignal | undefined,
) {
  // The queries run in parallel to limit the response time. The groups only matter if Ceph agrees.
  const groups = readDegradedGroups({ signal });
  groups.catch(() => {});
  const [refusal, map] = await Promise.all([
    refusalOf(store, ['osd', 'ok-to-stop', ...ids], signal),
    cephQuery<OsdDump & OsdMap>(['osd', 'dump'], { signal }),
  ]);
  if (refusal !== undefined)
    return msg`[ceph.dataNeedsOsds] some data could become unavailable. Start the other OSDs and wait until Ceph has recovered. Ceph reports: ${refusal}`;
  return (
    nodownObjection(map, groupFlags(map), ids) ??
    (holdsNoData(store, map) ? undefined : degradedGroupObjection(await groups, map, ids))
  );
}

async function mdsStopObjection(
  store: Store['store'],
  ids: readonly string[],
  signal: AbortSignal | undefined,
) {
  const refusal = await refusalOf(store, ['mds', 'ok-to-stop', ...ids], signal);
  if (refusal === undefined) return undefined;
  return msg`[ceph.fileSystemNeedsMds] a file system could become unavailable. Start or add a standby metadata server first. Ceph reports: ${refusal}`;
}

const stopObjections = { osd: osdStopObjection, mds: mdsStopObjection };

async function destroyObjection(
  store: Store['store'],
  ids: readonly string[],
  signal: AbortSignal | undefined,
) {
  const refusal = await refusalOf(store, ['osd', 'safe-to-destroy', ...ids], signal);
  if (refusal === undefined) return strayCopyObjection(ids, { signal });
  return msg`[ceph.dataOnOsds] the last copy of some data may be lost. Mark the OSD out and wait until Ceph has recovered, or replace its disk. Ceph reports: ${refusal}`;
}
