/** The update of a standby job: receives the newest backup of each guest, applies it and prunes the recovery points. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { vmidsIn } from '../backup/core/job-selection.ts';
import { withStoredBackup } from '../backup/core/source.ts';
import { sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigProperties } from '../guests/core/config/config-file.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { listOf } from '../host/health-check.ts';
import { isAlive } from '../host/process/procfs.ts';
import { interfaceExists } from '../network/bridge.ts';
import { bridgeOf } from '../placement/start-checks.ts';
import { collectStorageGarbage } from '../storage/datastore/free-space.ts';
import type { TaskContext } from '../tasks/task.ts';
import { conflictError, requireFollowed, Standby } from './apply.ts';
import { recordSourceStates } from './idle.ts';
import { jobLockName, requireStandbyJob, type StandbyJobConfig } from './job.ts';
import { prunePoints, receivePoint } from './points.ts';
import {
  adoptRecords,
  type FollowedGuest,
  guestRecords,
  guestsOfJob,
  keysOfJob,
  nowSeconds,
  readFollowed,
  type StoredPoint,
  updateRecord,
} from './records.ts';
import { recordUpdate, type UpdateRecord } from './runs.ts';
import {
  chooseVmid,
  guestIn,
  isBackupOf,
  keyOf,
  listSource,
  type Offer,
  otherGuestError,
  skipReason,
} from './source.ts';
import { retireTransfers } from './transfers.ts';
import { assertPrivilegesAllowed } from './trusted-view.ts';

/** A hostile source must not be able to fill the config store or take every VMID. */
const maxGuests = 1000;
const maxProblemLength = 1000;

/** Runs `work` while no other task fetches backups for the job. */
export function withJobLock<T>(
  { locks }: GuestServices,
  job: StandbyJobConfig,
  task: TaskContext,
  work: () => Promise<T>,
): Promise<T> {
  const holder = locks.holder(jobLockName(job.id));
  if (holder) task.log(msg`[standby.waitsForUpdate] waiting for the job's running task to end (${holder})`);
  return locks.with(jobLockName(job.id), work, {
    signal: task.signal,
    timeout: 7 * 24 * 3600_000,
    isRunLock: true,
  });
}

/**
 * Returns whether a point may overwrite the guest. For a locked original, it must be a backup of the instance at the other
 * site. If that site has only just failed back, its earlier backups are older than the original's data.
 */
export function supersedes(
  services: GuestServices,
  guest: FollowedGuest,
  point: Pick<StoredPoint, 'time' | 'rtime'>,
): boolean {
  if (guest.state !== 'original' || guest.mark?.key !== undefined) return true;
  if (point.rtime !== undefined && point.rtime === currentIdentity(services.store, guest.vmid)?.rtime)
    return false;
  return guest.activeSince === undefined || point.time > (guest.mark?.since ?? 0);
}

/** Throws if a start would fail for lack of a bridge, which must be known before the day of the failover. */
export function assertBridgesExist(job: StandbyJobConfig, vmid: number, properties: ConfigProperties): void {
  for (const [key, text] of Object.entries(properties)) {
    const bridge = bridgeOf(key, text);
    if (bridge === undefined || interfaceExists(bridge)) continue;
    throw new RyokanError(
      'state',
      msg`[standby.noBridge] guest ${vmid} could not start, because this node has no bridge '${bridge}'. Create it, or set 'bridge' or 'network-map' of the job '${job.id}'`,
    );
  }
}

/** One run of a job. The caller must hold the job's lock. */
export class Update {
  /** The reason for each guest that has failed, by its key or, if it is unknown, by the name of its backup. */
  private readonly problems = new Map<string, AnyText>();
  /** The chunks of an interrupted copy are kept for the next attempt, unless the storage is full. */
  private keepsChunks = false;
  /** Why a backup that is newer than the recovery points of its guest was skipped, if one was. */
  private skipped: AnyText | undefined;

  constructor(
    private readonly services: GuestServices,
    private readonly job: StandbyJobConfig,
    private readonly task: TaskContext,
  ) {}

  /** Updates the guests with the keys in `only`, or all. If one fails, the others continue and this rejects at the end. */
  async run(only?: ReadonlySet<string>): Promise<void> {
    const { services, job, task } = this;
    const isWanted = ({ key, sourceVmid }: FollowedGuest) => only?.has(key) ?? job.selects(sourceVmid);
    await this.clearInterruptedFailovers();
    const listing = await this.list(only);
    if (listing.contact !== undefined) await recordSourceStates(services, job, task);
    const finished = new Set<string>();
    const finish = async (key: string) => {
      finished.add(key);
      await this.attempt(key, () => this.settle(key));
      await this.recordProblem(key);
    };
    const wanted = new Set(this.guests().flatMap((guest) => (isWanted(guest) ? guest.sourceVmid : [])));
    const reserved = listing.offers.map(({ vmid }) => vmid);
    for (const offer of listing.offers.filter(({ vmid }) => !only || wanted.has(vmid))) {
      const key = await this.fetch(offer, { reserved });
      if (key !== undefined) await finish(key);
    }
    // A point that was received earlier is applied even if the source is gone.
    for (const { key } of this.guests().filter(isWanted)) if (!finished.has(key)) await finish(key);
    if (!this.keepsChunks) await collectStorageGarbage(services.storage, job.points, task);
    const [first] = this.problems.values();
    const problem = listing.problem ?? first;
    const { contact, isSilent } = listing;
    const status = problem === undefined ? 'ok' : 'failed';
    requireStandbyJob(services.store, job.id);
    await recordUpdate(services, job, {
      time: nowSeconds(),
      upid: task.upid,
      status,
      contact,
      isSilent,
      ...problemFields(problem),
    });
    const guests = this.guests();
    const hasFailedOver = guests.length > 0 && guests.every(({ state }) => state === 'active');
    // A source that merely lacks backups is a warning, and so is one that is gone after all guests have left it.
    if (contact === undefined && problem !== undefined && hasFailedOver) return task.warn(problem);
    const failure = contact === undefined ? problem : first;
    if (failure !== undefined)
      throw new RyokanError('failed', msg`[standby.updateFailed] the update is incomplete: ${failure}`);
  }

  private guests(): FollowedGuest[] {
    return guestsOfJob(this.services.store, this.job, (error, key) => this.fail(key, error));
  }

  /** Stops reporting as active the guests that a killed failover has not reached. */
  private async clearInterruptedFailovers(): Promise<void> {
    for (const { key, failoverProcess } of this.guests())
      if (failoverProcess && !isAlive(failoverProcess.pid, failoverProcess.startTime))
        await updateRecord(this.services.store, this.job, key, { failoverProcess: undefined });
  }

  private async list(
    only: ReadonlySet<string> | undefined,
  ): Promise<{ offers: Offer[]; contact?: number; isSilent: boolean; problem?: AnyText }> {
    const { services, job, task } = this;
    try {
      const { newest, skipped } = await listSource(services, job);
      const named = [...vmidsIn(sectionValue(job.section, 'vmid'))].filter(job.selects);
      const missing = named.filter((vmid) => !newest.some((offer) => offer.vmid === vmid));
      const guests = this.guests();
      const missed = skipped.find(({ vmid, time }) => {
        const known = guests.filter(({ sourceVmid }) => sourceVmid === vmid);
        const lacks = ({ key, state, points }: FollowedGuest) =>
          only?.has(key) !== false && state !== 'active' && time > (points[0]?.time ?? 0);
        return known.length === 0 ? !only : known.some(lacks);
      });
      this.skipped = missed && skipReason(missed);
      const problem =
        newest.length === 0
          ? msg`[standby.sourceEmpty] storage '${job.source}' has no deduplicated backup of the selected guests`
          : missing.length > 0
            ? msg`[standby.sourceLacks] storage '${job.source}' has no deduplicated backup of: ${listOf(missing)}`
            : this.skipped;
      if (problem) task.warn(problem);
      return {
        offers: newest,
        contact: nowSeconds(),
        isSilent: problem !== undefined,
        ...(problem && { problem }),
      };
    } catch (error) {
      task.signal.throwIfAborted();
      const problem = msg`[standby.sourceUnreadable] storage '${job.source}' cannot be listed: ${textOf(error)}`;
      return { offers: [], isSilent: true, problem };
    }
  }

  /**
   * Receives a backup unless the guest has it or a later one. Returns the key of the guest, if it has a record. `finalOf`
   * is the key of the guest whose final backup this is. Such a backup is received whatever its time.
   */
  async fetch(
    offer: Offer,
    { reserved, finalOf }: { readonly reserved?: readonly number[]; readonly finalOf?: string },
  ): Promise<string | undefined> {
    const { services, job, task } = this;
    const guests = this.guests();
    const atVmid = guests.filter(({ sourceVmid }) => sourceVmid === offer.vmid);
    const isCurrent = async ({ points: [newest], state }: FollowedGuest) => {
      if (state === 'active') return true;
      if (newest?.source !== offer.name) return finalOf === undefined && (newest?.time ?? 0) >= offer.time;
      const stored = await services.storage.info(newest.volid).catch(() => undefined);
      return stored !== undefined && !stored.unreadable && stored.verified !== 'failed';
    };
    let guest = guests.find(({ key }) => key === finalOf) ?? atVmid.find(({ state }) => state !== 'active');
    if (guest && (await isCurrent(guest))) return guest.key;
    let isCopying = false;
    try {
      await withStoredBackup(
        services.storage,
        formatVolumeId(job.source, `backup/${offer.name}`),
        async (backup) => {
          const offered = await guestIn(backup, offer);
          const known = guests.find((candidate) => isBackupOf(candidate, offer, offered.identity));
          if (guest && guest !== known) throw otherGuestError(job, offer, guest);
          guest = known;
          if (offered.isTemplate) return;
          guest ??= await this.addGuest(offer, offered, reserved);
          await adoptRecords(services.store, job, guest.key);
          guest = readFollowed(services.store, job, guest.key) ?? guest;
          if (await isCurrent(guest)) return;
          if (guest.state === 'conflict') throw conflictError(guest);
          const { key } = guest;
          // The backup of an original also stores the chunks that the source need not send.
          if (guest.state === 'original' && supersedes(services, guest, { ...offer, ...offered.identity }))
            await Standby.with(services, job, key, task, (standby) =>
              standby.keepOriginal(backup, offer.vmid),
            );
          isCopying = true;
          await receivePoint(
            services,
            job,
            requireFollowed(services, job, key),
            { ...offered, backup, offer },
            task,
          );
        },
      );
    } catch (error) {
      task.signal.throwIfAborted();
      await task.rollBack();
      if (isCopying && !(error instanceof RyokanError && error.code === 'no-space')) this.keepsChunks = true;
      this.fail(guest?.key ?? offer.name, error, offer.name);
    }
    return guest?.key;
  }

  /** Does what can be done before the main site stops the guest, and throws if the guest could not start here. */
  prepareTakeover(key: string): Promise<void> {
    const { services, job, task } = this;
    return Standby.with(services, job, key, task, async (standby) => {
      const { type, vmid } = standby.guest;
      assertPrivilegesAllowed(job, type, standby.locked.config.properties);
      assertBridgesExist(job, vmid, standby.locked.config.properties);
      await standby.keepOriginal();
    });
  }

  private async addGuest(
    offer: Offer,
    { identity, name }: Pick<FollowedGuest, 'identity' | 'name'>,
    reserved: readonly number[] | undefined,
  ): Promise<FollowedGuest> {
    const { services, job } = this;
    const { store } = services;
    requireStandbyJob(store, job.id);
    if (keysOfJob(store, job.id).length >= maxGuests)
      throw new RyokanError(
        'state',
        msg`[standby.tooManyGuests] a standby job follows at most ${maxGuests} guests. Select fewer guests`,
      );
    const key = keyOf(offer, identity);
    const vmid = await chooseVmid(services, job, { key, sourceVmid: offer.vmid }, reserved);
    const record = { vmid, sourceVmid: offer.vmid, type: offer.type, identity, name, points: [] };
    await guestRecords.update(store, [job.id, key], (present) => present ?? record, { author: 'standby' });
    return readFollowed(store, job, key) ?? { ...record, key, state: 'pending' };
  }

  /** Applies the newest point and prunes the others. */
  private async settle(key: string): Promise<void> {
    const { services, job, task } = this;
    if (readFollowed(services.store, job, key)?.state === 'active') return;
    await Standby.with(services, job, key, task, async (standby) => {
      const [newest] = standby.guest.points;
      if (!newest || standby.guest.state === 'active') return;
      try {
        if (!supersedes(services, standby.guest, newest)) return;
        if (standby.guest.state === 'original' && standby.guest.takenFrom !== undefined)
          await updateRecord(services.store, job, key, { mayHaveTransfers: true });
        await standby.apply(newest);
        if (standby.guest.mayHaveTransfers) await retireTransfers(services, job, standby.guest, task);
        assertBridgesExist(job, standby.guest.vmid, standby.locked.config.properties);
      } finally {
        if (!task.signal.aborted) await prunePoints(services, job, standby.guest, task);
      }
    });
  }

  private async attempt(key: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.task.signal.throwIfAborted();
      await this.task.rollBack();
      this.fail(key, error);
    }
  }

  private fail(key: string, error: unknown, backup?: string): void {
    if (this.problems.has(key)) return;
    const text = textOf(error);
    const problem =
      backup === undefined ? text : msg`[standby.notReceived] '${backup}' was not received: ${text}`;
    this.problems.set(key, problem);
    this.task.warn(problem);
  }

  get hasGuestProblems(): boolean {
    return this.problems.size > 0;
  }

  /** Throws the reason why `fetch` has failed for this guest, if it has. */
  assertFetched(key: string): void {
    const problem = this.problems.get(key);
    if (problem !== undefined) throw new RyokanError('failed', problem);
  }

  /** Throws if the source has a newer backup that `run` could not use. */
  assertNoneSkipped(): void {
    if (this.skipped === undefined) return;
    throw new RyokanError('failed', msg`[standby.updateFailed] the update is incomplete: ${this.skipped}`);
  }

  private recordProblem(key: string): Promise<void> {
    return updateRecord(this.services.store, this.job, key, problemFields(this.problems.get(key)));
  }
}

/** A message may quote the source, which could make it arbitrarily long. */
function problemFields(problem: AnyText | undefined): Pick<UpdateRecord, 'problem' | 'texts'> {
  const isLong = String(problem).length > maxProblemLength;
  const text = isLong ? String(problem).slice(0, maxProblemLength) : problem;
  return { problem: undefined, texts: undefined, ...withTexts({ problem: text }) };
}
