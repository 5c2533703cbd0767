/** The two ways to take guests over from the main site: a failover, which does without it, and a planned switch. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { standbyFailover, standbySwitch } from '@ryokan/api/methods/backup/standby.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { listOf } from '../host/health-check.ts';
import { withTimeLimit } from '../host/net/sockets.ts';
import { processStat } from '../host/process/procfs.ts';
import { releaseAtSite, remoteGuestStates, reportNow } from '../sites/standby-interface.ts';
import type { TaskContext } from '../tasks/task.ts';
import { requireFollowed } from './apply.ts';
import { assertHasPoint, assertNotActiveSince, failOver, pointsUntil } from './failover.ts';
import { HeldBack } from './held-back.ts';
import { idleReasons } from './idle.ts';
import { type StandbyJobConfig, siteOfJob } from './job.ts';
import {
  type FollowedGuest,
  followedGuests,
  type GuestRecord,
  guestsOfJob,
  updateRecord,
} from './records.ts';
import { requireGuests } from './selection.ts';
import { offerOf } from './source.ts';
import { Update, withJobLock } from './update.ts';

/** A lost site usually does not refuse connections, but leaves them unanswered. Every failover waits this long for it. */
const mainSiteTimeoutMs = 2500;

const notActive = (guests: readonly FollowedGuest[]) => guests.filter(({ state }) => state !== 'active');

export async function runFailover(
  services: BackupServices,
  job: StandbyJobConfig,
  params: ParamsOf<typeof standbyFailover>,
  task: TaskContext,
): Promise<void> {
  const select = () => requireGuests(services.store, job, params.guests, (error) => task.warn(textOf(error)));
  if (params.update) {
    const only = params.guests ? new Set(select().map(({ key }) => key)) : undefined;
    const update = new Update(services, job, task);
    await withJobLock(services, job, task, () => update.run(only));
    update.assertNoneSkipped();
  }
  const guests = select();
  const pointsOf = (guest: FollowedGuest) => pointsUntil(services, guest, params.time);
  // A time that is too early for some guests is a mistake, which must not leave the site half failed over.
  if (params.time !== undefined)
    for (const guest of guests) {
      assertHasPoint(guest, pointsOf(guest));
      assertNotActiveSince(guest, params.time);
    }
  const isReachable = await checkMainSite(services, job, notActive(guests), params.force === true, task);
  const site = siteOfJob(services, job);
  const announced = site === undefined ? [] : notActive(guests);
  const announce = async (failoverProcess: GuestRecord['failoverProcess']) => {
    for (const { key } of announced) await updateRecord(services.store, job, key, { failoverProcess });
  };
  const idleReason = idleReasons(services.store, job, params.time);
  try {
    // A failover can take long enough for the main site to return. Its first report then locks all of these guests.
    await announce({ pid: process.pid, startTime: processStat(process.pid)?.startTime });
    if (isReachable) await report(services, job, task);
    const options = { pointsOf, usesOriginals: true, idleReason, starts: params.start !== false };
    await failOver(services, job, guests, options, task);
  } catch (error) {
    const keys = new Set(announced.map(({ key }) => key));
    const left = notActive(guestsOfJob(services.store, job, () => {})).filter(({ key }) => keys.has(key));
    if (site !== undefined && left.length > 0)
      task.warn(
        msg`[standby.lockedAtMainSite] Site '${site}' may have locked these guests, which have not failed over: ${listOf(left.map(({ sourceVmid }) => sourceVmid))}. Repeat the failover, or run 'ryokan standby unlock VMID' there`,
      );
    throw error;
  } finally {
    await announce(undefined);
    // The main site may have started a guest between the first check and the report.
    if (await checkMainSite(services, job, announced, true, task)) await report(services, job, task);
  }
}

/** Returns whether the main site has responded. Throws if it runs one of the guests, unless `isForced`. */
async function checkMainSite(
  services: BackupServices,
  job: StandbyJobConfig,
  guests: readonly FollowedGuest[],
  isForced: boolean,
  task: TaskContext,
): Promise<boolean> {
  if (guests.length === 0) return false;
  const site = siteOfJob(services, job);
  if (site === undefined) {
    task.log(
      msg`[standby.notPaired] the main site is not paired with this one. Make sure that it does not run these guests`,
    );
    return false;
  }
  const states = await withTimeLimit(mainSiteTimeoutMs, task.signal, (limit) =>
    remoteGuestStates(services, site, limit),
  ).catch((error: unknown) => {
    task.signal.throwIfAborted();
    task.log(siteSilent(site, error));
  });
  if (!states) return false;
  const running = guests.filter(({ identity }) => states.get(identity.uid ?? '')?.isRunning);
  if (running.length === 0) return true;
  const vmids = listOf(running.map(({ vmid }) => vmid));
  if (!isForced)
    throw new RyokanError(
      'state',
      msg`[standby.stillRunning] site '${site}' still runs these guests: ${vmids}. Move them without loss with 'ryokan standby switch ${job.id}', or add --force 1, which pauses them there`,
    );
  task.warn(
    msg`[standby.runsTwice] site '${site}' has not stopped these guests: ${vmids}. Check that it has paused them`,
  );
  return true;
}

const siteSilent = (site: string, error: unknown): Text =>
  msg`[standby.siteSilent] site '${site}' does not respond (${textOf(error)}). It learns of the failover when it is back`;

/** If this fails, the next poll delivers the report. */
async function report(services: BackupServices, job: StandbyJobConfig, task: TaskContext): Promise<void> {
  const site = siteOfJob(services, job);
  if (site === undefined) return;
  const reporting = {
    store: services.store,
    followedGuests: (name: string) => followedGuests(services, name),
  };
  await reportNow(reporting, site, task.signal).catch((error: unknown) => task.log(siteSilent(site, error)));
}

export function requirePairedSite(services: BackupServices, job: StandbyJobConfig): string {
  const site = siteOfJob(services, job);
  if (site !== undefined) return site;
  throw new RyokanError(
    'unsupported',
    msg`[standby.switchNeedsSite] the source '${job.source}' is not a paired site. Shut the guests down there and back them up, then run 'ryokan standby failover ${job.id} --update 1'`,
  );
}

/**
 * Can be repeated after any failure. The guests keep running at the main site until their standbys are up to date.
 * `failback` has the uids of the guests that a failback must bring back. It continues without those that fail.
 */
export async function runSwitch(
  services: BackupServices,
  job: StandbyJobConfig,
  params: ParamsOf<typeof standbySwitch>,
  task: TaskContext,
  failback?: { readonly uids: readonly string[]; readonly heldBack: HeldBack },
): Promise<void> {
  const { store } = services;
  const { uids: returning, heldBack = new HeldBack(task, { isAllOrNothing: true }) } = failback ?? {};
  const site = requirePairedSite(services, job);
  await withJobLock(services, job, task, async () => {
    const update = new Update(services, job, task);
    const remote = await remoteGuestStates(services, site, task.signal);
    const named = params.guests ? requireGuests(store, job, params.guests) : undefined;
    // Once its guests are back, a failback has no access to the source any more.
    const earlier = guestsOfJob(store, job, () => {});
    const isBack = (uid: string) =>
      earlier.some(({ identity, state }) => identity.uid === uid && state === 'active');
    if (!returning?.every(isBack))
      await update.run(named && new Set(named.map(({ key }) => key))).catch((error: unknown) => {
        if (!update.hasGuestProblems) throw error;
        heldBack.add(error);
      });
    const known = guestsOfJob(store, job, () => {}).map(({ identity }) => identity.uid);
    const lacking = returning?.filter((uid) => !known.includes(uid)) ?? [];
    if (lacking.length > 0)
      heldBack.add(
        new RyokanError(
          'state',
          msg`[standby.noBackupAtSite] site '${site}' shares no backup of these guests: ${listOf(lacking.map((uid) => remote.get(uid)?.vmid ?? uid))}. Back them up there, then repeat the command`,
        ),
      );
    const selected = requireGuests(store, job, params.guests, (error) => heldBack.add(error)).filter(
      ({ state, identity }) => state === 'active' || (returning?.includes(identity.uid ?? '') ?? true),
    );
    const isThere = ({ identity }: FollowedGuest) => remote.has(identity.uid ?? '');
    const gone = notActive(selected).filter((guest) => !isThere(guest));
    if (gone.length > 0)
      throw new RyokanError(
        'state',
        msg`[standby.notAtSite] site '${site}' does not have these guests: ${listOf(gone.map(({ vmid }) => vmid))}. Leave them out with --guests`,
      );
    const staying = [...remote]
      .filter(([uid, { isRunning }]) => isRunning && !selected.some(({ identity }) => identity.uid === uid))
      .map(([, { vmid }]) => vmid);
    if (staying.length > 0)
      task.log(msg`[standby.staying] these guests of site '${site}' keep running there: ${listOf(staying)}`);
    const ready = await heldBack.each(notActive(selected), async ({ key, identity }) => {
      update.assertFetched(key);
      const isFailback = returning !== undefined || remote.get(identity.uid ?? '')?.isFailback;
      await updateRecord(store, job, key, { isFailback: isFailback || undefined });
      await update.prepareTakeover(key);
    });
    await report(services, job, task);
    const finals = new Map<string, string>();
    const received = await heldBack.together(ready, async (group) => {
      for (const [key, name] of await receiveFinalBackups(services, job, update, group, task))
        finals.set(key, name);
    });
    const pointsOf = ({ key, points }: FollowedGuest) =>
      points.filter(({ source }) => source === finals.get(key));
    const guests = selected
      .filter((guest) => guest.state === 'active' || received.includes(guest))
      .map(({ key }) => requireFollowed(services, job, key));
    const idleReason = (guest: FollowedGuest) => (guest.wasStopped ? 'stopped' : undefined);
    try {
      await failOver(services, job, guests, { pointsOf, idleReason, starts: params.start !== false }, task);
    } finally {
      await report(services, job, task);
    }
  });
}

/** Has the main site release the guests. Returns the names of their final backups there, by key. */
async function receiveFinalBackups(
  services: BackupServices,
  job: StandbyJobConfig,
  update: Update,
  guests: readonly FollowedGuest[],
  task: TaskContext,
): Promise<Map<string, string>> {
  const finals = new Map<string, string>();
  if (guests.length === 0) return finals;
  const uids = guests.map(({ identity }) => identity.uid ?? '');
  const released = await releaseAtSite(services, services.storage.config(job.source), uids, task);
  try {
    for (const { key, identity, vmid } of guests) {
      const { backup = '', wasStopped } = released.get(identity.uid ?? '') ?? {};
      const offer = offerOf(backup);
      if (!offer)
        throw new RyokanError(
          'failed',
          msg`[standby.noFinalBackup] the main site names no final backup of guest ${vmid}`,
        );
      await update.fetch(offer, { finalOf: key });
      update.assertFetched(key);
      await updateRecord(services.store, job, key, { wasStopped });
      finals.set(key, offer.name);
    }
  } catch (error) {
    task.log(
      msg`[standby.switchUnfinished] the guests are stopped and locked at the main site. Repeat the switch, or run 'ryokan standby unlock' for each of them there`,
    );
    throw error;
  }
  return finals;
}
