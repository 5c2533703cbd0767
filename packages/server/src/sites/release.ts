/** The main site's part of a planned switch: locks guests, shuts them down and takes their final backups. */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { clusterResources } from '@ryokan/api/methods/cluster/cluster.ts';
import { bulkShutdown, bulkStart } from '@ryokan/api/methods/guests/bulk-action.ts';
import { lxcStatusCurrent } from '@ryokan/api/methods/lxc/lxc.ts';
import { taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { qemuStatusCurrent } from '@ryokan/api/methods/qemu/qemu.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { backupState } from '../backup/core/guest-state.ts';
import { type ClusterClient, clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { ConfigStore } from '../config-store/store.ts';
import {
  lockOriginal,
  standbyMarkOf,
  standbyMarks,
  standbyMarkWrite,
  updateOriginalMark,
} from '../guests/core/config/standby-mark.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { requireGuestOwner } from '../guests/core/guest-store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import type { TaskContext } from '../tasks/task.ts';
import { waitUntil } from '../util/wait-until.ts';
import { type Report, reportOf, requirePartner, updateReport, vmidsByUid, vmidsOf } from './documents.ts';

export interface ReleaseRequest {
  readonly site: string;
  /** Default: all guests of which the site keeps a standby. */
  readonly vmids?: readonly number[] | undefined;
  readonly storage?: string | undefined;
}

export interface ReleasePlan {
  readonly site: string;
  readonly vmids: readonly number[];
  readonly storage: string;
}

const pollMs = 300;
/** The record of a backup on another node reaches this one through the config store. */
const replicationTimeoutMs = 15_000;

export function planRelease(store: ConfigStore, request: ReleaseRequest): ReleasePlan {
  const { storages } = requirePartner(store, request.site);
  const { site, storage = storages.length === 1 ? storages[0] : undefined } = request;
  if (storage === undefined || !storages.includes(storage))
    throw new ParameterError({
      storage: msg`[site.chooseStorage] choose a storage that is shared with site '${site}': ${storages.join(', ') || '-'}`,
    });
  const vmids = request.vmids ?? vmidsOf(vmidsByUid(store), reportOf(store, site).standby);
  if (vmids.length === 0)
    throw new ParameterError({
      vmid: msg`[site.followsNothing] site '${site}' has reported no standby. Create a standby job there first`,
    });
  for (const vmid of vmids) {
    requireGuestOwner(store, vmid);
    if (standbyMarkOf(store, vmid)?.isCopy || currentIdentity(store, vmid)?.uid === undefined)
      throw new ParameterError({
        vmid: msg`[site.notReleasable] guest ${vmid} cannot be released, because it is a standby or has never been backed up`,
      });
  }
  return { site, vmids, storage };
}

/** Returns the final backups of the guests that have stayed locked since their release. */
export function releasedGuests(store: ConfigStore, site: string): Report['released'] {
  const byUid = vmidsByUid(store);
  return reportOf(store, site).released.filter(({ uid, lockedAt }) => {
    const mark = standbyMarkOf(store, byUid.get(uid) ?? 0);
    return mark?.since === lockedAt && !mark.isCopy;
  });
}

/**
 * If it fails or is canceled, the guests are unlocked and started again. If the worker dies, they stay locked until it is
 * repeated.
 */
export async function releaseGuests(
  services: GuestServices,
  plan: ReleasePlan,
  keptByHa: ReadonlySet<number>,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  const { site, vmids } = plan;
  // The client ignores a cancellation, because a shutdown that is still under way would stop the resumed guests.
  const client = clusterClient(services, { user: task.user, pollMs });
  const running = [...(await runningGuests(store, client, vmids)), ...keptByHa];
  try {
    // HA does not restart a locked guest, so the shutdown bypasses HA, which would stop the guest by force.
    for (const vmid of vmids)
      await lockOriginal(store, vmid, site, task.user, { wasStopped: !running.includes(vmid) });
    await waitForLocks(
      store,
      client,
      vmids.filter((vmid) => keptByHa.has(vmid)),
      task,
    );
    task.signal.throwIfAborted();
    task.progress(0, msg`[site.shuttingDown] Shutting down the guests`);
    const shutdown = { vms: [...vmids], 'force-stop': false };
    await client.waitForTask(await client.send(settings.node, bulkShutdown, shutdown), task.warn);
    await assertStopped(store, client, vmids);
    task.signal.throwIfAborted();
    task.progress(0.4, msg`[site.backingUp] Taking the final backups`);
    const released = await takeFinalBackups(store, client, plan, task);
    // A start that was under way before the lock was set has finished by now.
    await assertStopped(store, client, vmids);
    task.signal.throwIfAborted();
    for (const vmid of vmids)
      await updateOriginalMark(store, vmid, task.user, ({ isReleasing }) =>
        isReleasing ? { isReleasing: undefined, isReleased: true } : undefined,
      );
    const kept = releasedGuests(store, site).filter(
      ({ uid }) => !released.some((guest) => guest.uid === uid),
    );
    await updateReport(store, site, (report) => ({ ...report, released: [...kept, ...released] }), task.user);
  } catch (error) {
    await resume(services, client, plan, task).catch((cause: unknown) =>
      task.warn(msg`[site.notResumed] The guests could not be started again: ${textOf(cause)}`),
    );
    throw error;
  }
  task.log(
    msg`[site.released] The guests are stopped and locked. Site '${site}' can now take over without loss`,
  );
}

/** A node that has not received the lock of its guest yet would pass the shutdown on to HA. */
async function waitForLocks(
  store: ConfigStore,
  client: ClusterClient,
  vmids: readonly number[],
  { signal }: TaskContext,
): Promise<void> {
  for (const [node, guests] of Map.groupBy(vmids, (vmid) => requireGuestOwner(store, vmid).node)) {
    const areLocked = async () => {
      const rows = await client.getOnce(node, clusterResources, { type: 'vm' });
      return guests.every((vmid) => rows.some((row) => row.vmid === vmid && row.standby));
    };
    if (await waitUntil(areLocked, { intervalMs: pollMs, timeoutMs: replicationTimeoutMs, signal })) continue;
    throw new RyokanError(
      'unavailable',
      msg`[site.lockNotReceived] node '${node}' has not received the locks of its guests. Check its connection to the cluster, then try again`,
    );
  }
}

async function runningGuests(
  store: ConfigStore,
  client: ClusterClient,
  vmids: readonly number[],
): Promise<number[]> {
  const running: number[] = [];
  for (const vmid of vmids) {
    const { node, type } = requireGuestOwner(store, vmid);
    const method = type === 'qemu' ? qemuStatusCurrent : lxcStatusCurrent;
    if ((await client.getOnce(node, method, { node, vmid })).status !== 'stopped') running.push(vmid);
  }
  return running;
}

async function assertStopped(
  store: ConfigStore,
  client: ClusterClient,
  vmids: readonly number[],
): Promise<void> {
  const running = await runningGuests(store, client, vmids);
  if (running.length === 0) return;
  throw new RyokanError(
    'state',
    msg`[site.stillRunning] these guests have not shut down: ${running.join(', ')}. Stop them, then try again`,
  );
}

type FinalBackup = Report['released'][number];

/** Backs up guests that keep running, so that their release has few changes left to send. */
export async function backUpBeforeRelease(
  services: GuestServices,
  plan: ReleasePlan,
  task: TaskContext,
): Promise<void> {
  await runBackups(services.store, clusterClient(services, { user: task.user, pollMs }), plan, task);
}

/** Marks the backups of a failback, so that standby/transfers.ts can clean them up. */
export const transferNotes = (uid: string): string => `failback of ${uid}`;

async function runBackups(
  store: ConfigStore,
  client: ClusterClient,
  { site, vmids, storage }: ReleasePlan,
  task: TaskContext,
): Promise<void> {
  const notes = requirePartner(store, site).failback && { 'notes-template': transferNotes('{{uid}}') };
  const runs = [...Map.groupBy(vmids, (vmid) => requireGuestOwner(store, vmid).node)].map(
    async ([node, guests]) => {
      const params = { node, storage, vmid: guests.join(','), remove: false, ...notes };
      const upid = await client.send(node, backupRun, params);
      // If the request fails, the backup runs to its end.
      const stop = () => void client.send(node, taskStop, { node, upid }).catch(() => {});
      if (task.signal.aborted) stop();
      task.signal.addEventListener('abort', stop);
      await client.waitForTask(upid, task.warn).finally(() => task.signal.removeEventListener('abort', stop));
    },
  );
  // All backups must have ended before a failure starts the guests again.
  await Promise.allSettled(runs);
  await Promise.all(runs);
}

async function takeFinalBackups(
  store: ConfigStore,
  client: ClusterClient,
  plan: ReleasePlan,
  task: TaskContext,
): Promise<FinalBackup[]> {
  const { vmids, storage } = plan;
  const lastVolume = (vmid: number) => backupState(store, vmid).backup?.volume;
  const earlier = new Map(vmids.map((vmid) => [vmid, lastVolume(vmid)]));
  await runBackups(store, client, plan, task);
  const prefix = `${storage}:backup/`;
  const released: FinalBackup[] = [];
  for (const vmid of vmids) {
    const volume = await waitUntil(() => lastVolume(vmid) !== earlier.get(vmid) && lastVolume(vmid), {
      intervalMs: 100,
      timeoutMs: replicationTimeoutMs,
      signal: task.signal,
    });
    const [uid, mark] = [currentIdentity(store, vmid)?.uid, standbyMarkOf(store, vmid)];
    if (!volume?.startsWith(prefix) || !isDeduplicated(volume) || uid === undefined || !mark)
      throw new RyokanError(
        'failed',
        msg`[site.noFinalBackup] guest ${vmid} has no new deduplicated backup on '${storage}'. See the log of the backup task`,
      );
    task.log(msg`[site.finalBackup] Guest ${vmid}: the final backup is '${volume}'`);
    const { since: lockedAt, wasStopped = false } = mark;
    released.push({ uid, storage, backup: volume.slice(prefix.length), lockedAt, wasStopped });
  }
  return released;
}

/** Also reverts a killed release. Leaves out the guests that have been released or taken over. */
async function resume(
  services: GuestServices,
  client: ClusterClient,
  { site, vmids }: ReleasePlan,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  const vms: number[] = [];
  for (const vmid of vmids) {
    const document = store.get(standbyMarks.path(vmid));
    const mark = document && standbyMarks.inspect(document.text).value;
    if (!document || !mark?.isReleasing || mark.site !== site) continue;
    const { path, revision } = document;
    try {
      await store.commit([{ path, revision }], [standbyMarkWrite(vmid, undefined)], { author: task.user });
      if (!mark.wasStopped) vms.push(vmid);
    } catch (error) {
      // If the mark has changed, a takeover has just been reported.
      if (store.get(path)?.revision === revision) throw error;
    }
  }
  if (vms.length === 0) return;
  task.log(msg`[site.resuming] The release has failed, so the guests are started again`);
  await client.waitForTask(await client.send(settings.node, bulkStart, { vms }), task.warn);
}
