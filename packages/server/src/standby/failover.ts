/** Makes standbys the active guests: in a failover, in a planned switch, or by unlocking one as it is. */

import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { inheritKey } from '../backup/keep/encryption.ts';
import { assertReplaceable } from '../backup/restore/preflight.ts';
import { serializeConfigFile } from '../guests/core/config/config-file.ts';
import { standbyMarks, standbyMarkWrite } from '../guests/core/config/standby-mark.ts';
import { assertNoUnfinishedRestore } from '../guests/core/config/unfinished-restore.ts';
import { guestLabel, guestOwner, readGuest } from '../guests/core/guest-store.ts';
import { identityOf } from '../guests/core/identity.ts';
import { type LockedGuest, withLockedGuest } from '../guests/guest.ts';
import { waitForStartedServices } from '../guests/service-check/start-order.ts';
import { startupGroups } from '../guests/startup-order.ts';
import { startThroughHa } from '../ha/request-outcome.ts';
import { listOf } from '../host/health-check.ts';
import { snapshotTime } from '../storage/datastore/snapshots.ts';
import type { TaskContext } from '../tasks/task.ts';
import { Standby, warnAboutOmitted } from './apply.ts';
import { type StandbyJobConfig, siteOfJob, standbyJobsOf } from './job.ts';
import { withParkedVolumes } from './original.ts';
import {
  type FollowedGuest,
  guestRecords,
  guestsOfJob,
  type IdleReason,
  nowSeconds,
  readFollowed,
  type StoredPoint,
  updateRecord,
} from './records.ts';
import { stopRehearsal } from './rehearsal-reports.ts';
import { adoptMemberships } from './site-facts.ts';
import { supersedes } from './update.ts';

export interface FailoverOptions {
  /** Returns the points that a guest may start from, the preferred one first. */
  pointsOf(guest: FollowedGuest): readonly StoredPoint[];
  /** A guest that has failed back keeps its locked disks if it has no point. A switch must never do that. */
  readonly usesOriginals?: boolean;
  readonly starts: boolean;
  /** A guest with a reason is not started, unless it was merely stopped and is set to start at boot. */
  idleReason(guest: FollowedGuest): IdleReason | undefined;
}

/** After this many points have failed, the cause is not in the points. */
const maxAttempts = 3;

/** Returns the points of a failover: those up to `time`, as far as they are newer than a locked original. */
export const pointsUntil = (
  services: BackupServices,
  guest: FollowedGuest,
  time = Number.POSITIVE_INFINITY,
): StoredPoint[] => guest.points.filter((point) => point.time <= time && supersedes(services, guest, point));

export function assertHasPoint({ vmid, state }: FollowedGuest, points: readonly StoredPoint[]): void {
  if (state === 'active' || points.length > 0) return;
  throw new RyokanError(
    'state',
    state === 'original'
      ? msg`[standby.originalIsNewer] guest ${vmid} has no recovery point that is newer than its disks. To start it as it is, run 'ryokan standby unlock ${vmid}'`
      : msg`[standby.noPoint] guest ${vmid} has no recovery point for that time. Choose a later time, or leave the guest out with --guests`,
  );
}

/** Throws if the guest has failed over with data from after `time`, so that a second attempt cannot seem to go back. */
export function assertNotActiveSince(
  { vmid, state, points, activePoint }: FollowedGuest,
  time: number,
): void {
  if (state !== 'active' || points.some((point) => point.volid === activePoint && point.time <= time)) return;
  throw new RyokanError(
    'state',
    msg`[standby.activeWithLaterData] guest ${vmid} has already failed over with later data. To go back, back it up if you need that data, remove it and repeat the command. Or leave it out with --guests`,
  );
}

/** Activates and starts the guests in start order. If one fails, the others continue and this rejects at the end. */
export async function failOver(
  services: BackupServices,
  job: StandbyJobConfig,
  guests: readonly FollowedGuest[],
  options: FailoverOptions,
  task: TaskContext,
): Promise<void> {
  const vmids = guests.map(({ vmid }) => vmid);
  const order = startupGroups(services.store, [...new Set(vmids)]).flatMap((group, step) =>
    group.flatMap(({ vmid, up }) =>
      guests.filter((guest) => guest.vmid === vmid).map((guest) => ({ guest, up, step })),
    ),
  );
  if (options.starts) await stopRehearsal(services, job.id, task);
  const failed: number[] = [];
  const started: number[] = [];
  for (const [done, { guest, up, step }] of order.entries()) {
    if (step !== order[done - 1]?.step) await waitForStartedServices(services, started.splice(0), task);
    const label = guestLabel(guest.type);
    task.progress(done / order.length, msg`[guest.named] ${label} ${guest.vmid}`);
    try {
      const vmid = await activate(services, job, guest, options, task);
      if (!options.starts) continue;
      const { isStartDone } = guestRecords.read(services.store, job.id, guest.key) ?? {};
      if (isStartDone) {
        task.log(
          msg`[standby.leftAsItIs] ${label} ${vmid} was taken over earlier, and is left running or stopped as it is`,
        );
        continue;
      }
      const hasStarted = await start(services, { ...guest, vmid }, options, task);
      await updateRecord(services.store, job, guest.key, { isStartDone: true });
      if (hasStarted) started.push(vmid);
      if (hasStarted && up > 0 && done < order.length - 1)
        await sleep(up * 1000, undefined, { signal: task.signal });
    } catch (error) {
      task.signal.throwIfAborted();
      await task.rollBack();
      failed.push(guest.vmid);
      task.warn(msg`[guest.notStartedInBulk] ${label} ${guest.vmid} failed to start: ${textOf(error)}`);
    }
  }
  if (failed.length === 0) return;
  throw new RyokanError(
    'failed',
    msg`[standby.failoverFailed] these guests do not run here: ${listOf(failed)}. The log says why. Remove the cause and repeat the command`,
  );
}

/** Returns the VMID of the guest, which may have changed if its standby had yet to be created. */
async function activate(
  services: BackupServices,
  job: StandbyJobConfig,
  { key }: FollowedGuest,
  options: FailoverOptions,
  task: TaskContext,
): Promise<number> {
  const present = readFollowed(services.store, job, key);
  if (present?.state === 'active') return present.vmid;
  return Standby.with(services, job, key, task, async (standby) => {
    const { guest, locked } = standby;
    if (guest.state === 'active') return guest.vmid;
    const points = options.pointsOf(guest);
    const hasFailedBack = guest.state === 'original' && guest.activeSince !== undefined;
    if (options.usesOriginals && hasFailedBack && points.length === 0) {
      const { label } = locked.driver;
      assertNoUnfinishedRestore(locked.config.properties, label);
      await removeMark(services, locked, task);
      task.log(
        msg`[standby.activatedOriginal] ${label} ${locked.vmid} is now active at this site, with the data that it had when it was locked at ${snapshotTime(guest.mark?.since ?? 0)}. No later backup has been received`,
      );
      return locked.vmid;
    }
    const point = await applyFirst(services, standby, points, task);
    warnAboutOmitted(standby.guest, task);
    await removeMark(services, locked, task);
    task.log(
      msg`[standby.activated] ${locked.driver.label} ${locked.vmid} is now active at this site, with its data of ${snapshotTime(point.time)}`,
    );
    return locked.vmid;
  });
}

/** Returns the first of the points that can be applied. A damaged or hostile newest point must not prevent a failover. */
async function applyFirst(
  services: BackupServices,
  standby: Standby,
  points: readonly StoredPoint[],
  task: TaskContext,
): Promise<StoredPoint> {
  const { guest, locked } = standby;
  assertHasPoint(guest, points);
  // The user can lift a lock or the protection at once, so neither is a reason to start with earlier data.
  if (guest.state === 'standby' && points[0] && !(await standby.holds(points[0])))
    assertReplaceable(services, locked.type, locked.vmid, locked);
  const held = points.filter(({ volid }, index) => index >= maxAttempts && volid === guest.mark?.point);
  const candidates = [...points.slice(0, maxAttempts), ...held];
  for (const point of candidates) {
    try {
      await standby.apply(point, { isClean: point.volid !== guest.points[0]?.volid });
      return point;
    } catch (error) {
      if (task.signal.aborted || point === candidates.at(-1)) throw error;
      await task.rollBack();
      task.warn(
        msg`[standby.triesEarlierPoint] '${point.volid}' cannot be used, so an earlier point is tried: ${textOf(error)}`,
      );
    }
  }
  throw new Error('no recovery point');
}

/** Removes the mark and records the failover in one commit, so that the job never takes an active guest for a standby. */
async function removeMark(services: BackupServices, guest: LockedGuest, task: TaskContext): Promise<void> {
  const { store } = services;
  const { type, node, vmid } = guest;
  const markText = store.get(standbyMarks.path(vmid))?.text;
  const { isProtected, point, disks, parked } = standbyMarks.inspect(markText ?? '').value ?? {};
  if (point !== undefined) await adoptMemberships(services, vmid, point, task);
  const [followed] = standbyJobsOf(store).flatMap((job) =>
    guestsOfJob(store, job, () => {})
      .filter((candidate) => candidate.vmid === vmid && candidate.mark && candidate.state !== 'conflict')
      .map(({ key, sourceKey }) => ({
        path: guestRecords.path(job.id, key),
        takenFrom: siteOfJob(services, job),
        source: job.source,
        sourceKey,
      })),
  );
  await inheritKey(services, vmid, followed ?? {}).catch((error: unknown) =>
    task.warn(
      msg`[standby.keyNotInherited] the backups of guest ${vmid} at this site are not encrypted until you set 'encryption-key' on their storage: ${textOf(error)}`,
    ),
  );
  const stored = readGuest(store, type, node, vmid);
  const { path: recordPath = '', takenFrom } = followed ?? {};
  const file = withParkedVolumes(guest, parked, task);
  const finalFile = isProtected ? { ...file, properties: { ...file.properties, protection: '1' } } : file;
  for (;;) {
    const document = store.get(recordPath);
    const record = document && guestRecords.inspect(document.text).value;
    const active = {
      vmid,
      takenFrom,
      activeSince: nowSeconds(),
      activePoint: point,
      ...(disks && { received: Object.keys(disks) }),
      isStartDone: undefined,
      localUid: identityOf(stored.file.properties).uid,
    };
    const writes = [
      standbyMarkWrite(vmid, undefined),
      ...(isProtected || parked ? [{ path: stored.path, text: serializeConfigFile(finalFile, type) }] : []),
      ...(record
        ? [
            {
              path: recordPath,
              text: guestRecords.format({ ...record, ...active, problem: undefined, texts: undefined }),
            },
          ]
        : []),
    ];
    try {
      const conditions = [stored, ...(document ? [document] : [])].map(({ path, revision }) => ({
        path,
        revision,
      }));
      await store.commit(conditions, writes, { author: task.user });
      return;
    } catch (error) {
      // An update that is still fetching a backup has changed the record.
      if (store.get(recordPath)?.revision === document?.revision) throw error;
    }
  }
}

/** Returns false if the guest is left stopped, was already running, or has moved to another node since its failover. */
async function start(
  services: BackupServices,
  followed: FollowedGuest,
  { idleReason }: FailoverOptions,
  task: TaskContext,
): Promise<boolean> {
  const { store, settings } = services;
  const { type, vmid } = followed;
  if (guestOwner(store, vmid)?.node !== settings.node) return false;
  const label = guestLabel(type);
  const reason = idleReason(followed);
  if (reason === 'deleted') {
    task.warn(
      msg`[standby.leftDeleted] ${label} ${vmid} is not started, because it was deleted at the other site. Start it if you need it, or else remove it`,
    );
    return false;
  }
  if (reason === 'stopped' && readGuest(store, type, settings.node, vmid).file.properties.onboot !== '1') {
    task.log(
      msg`[standby.leftStopped] ${label} ${vmid} is not started, because it was stopped at the other site`,
    );
    return false;
  }
  if (await startThroughHa(store, vmid, task)) return true;
  return withLockedGuest(services, { type, vmid }, task, async (guest) => {
    if (guest.isRunning()) return false;
    await guest.start();
    task.keep();
    task.log(msg`[guest.startedInBulk] started ${label} ${vmid}`);
    return true;
  });
}

/** Removes the mark of a standby or a locked original, even a damaged one, and leaves the disks as they are. */
export function unlockGuest(services: BackupServices, vmid: number, task: TaskContext): Promise<void> {
  return withLockedGuest(services, vmid, task, async (guest) => {
    const { label } = guest.driver;
    assertNoUnfinishedRestore(guest.config.properties, label);
    await removeMark(services, guest, task);
    task.log(msg`[standby.unlocked] ${label} ${vmid} can now start at this site`);
  });
}
