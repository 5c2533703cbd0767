/** Updates the packages of a VM or container on this node. It never rolls back, because that would discard new data. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg, textIn, withTexts } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { holdRunningShare } from '../guests/core/quota/restart.ts';
import { loadGuest, withLockedGuest } from '../guests/guest.ts';
import { detectShutdown } from '../ha/kept-running.ts';
import { untilShutdown } from '../launch/update/until-shutdown.ts';
import { whenReserved } from '../snapshot-jobs/reservation.ts';
import type { TaskContext } from '../tasks/task.ts';
import { attemptCheck, listPackages } from './check.ts';
import type { PendingPackages } from './packages/report.ts';
import { assertGuestHasSpace } from './packages/space.ts';
import { type GuestWork, runStep } from './packages/step.ts';
import {
  failedCheck,
  interrupted,
  type LastUpdate,
  nowSeconds,
  readState,
  saveState,
  unresolvedUpdate,
} from './state.ts';
import { assertWorking, observeBefore, waitForBoot } from './verdict.ts';
import { planWayBack, renewWayBack, takeWayBack } from './way-back.ts';

export interface SystemUpdateRequest {
  readonly vmid: number;
  readonly mayReboot: boolean;
  readonly maySnapshot: boolean;
  readonly waitSeconds?: number | undefined;
  readonly silenceSeconds?: number | undefined;
}

const shutdownSeconds = 600;
/** Lists that are younger are used as they are, so that all guests of a run get the same versions. */
const maxListAgeSeconds = 24 * 3600;

/** Backups, snapshots and migrations wait until the update has ended, and the update waits for them. */
export function updateSystem(
  services: GuestServices,
  request: SystemUpdateRequest,
  wholeTask: TaskContext,
): Promise<void> {
  const { vmid } = request;
  const guest = { type: loadGuest(services, vmid).driver.type, vmid };
  const hasShutdownBegun = detectShutdown(services.paths);
  return untilShutdown({ vmid, hasShutdownBegun }, wholeTask, (task) =>
    whenReserved(services, guest, task, () => new SystemUpdate(services, request, task).run()),
  );
}

class SystemUpdate {
  private readonly vmid: number;
  private readonly work: GuestWork;
  /** When the guest's package lists were refreshed, in seconds since the epoch. */
  private listTime = 0;
  private isIncomplete = false;

  constructor(
    private readonly services: GuestServices,
    private readonly request: SystemUpdateRequest,
    private readonly task: TaskContext,
  ) {
    this.vmid = request.vmid;
    this.work = { services, vmid: request.vmid, task, silenceSeconds: request.silenceSeconds };
  }

  async run(): Promise<void> {
    const { services, request, task, vmid, work } = this;
    const state = readState(services.store, vmid);
    const earlier = unresolvedUpdate(state);
    if (state.packages?.found) this.listTime = state.packages.time;
    const pending = await this.list();
    const hasWork = pending.count > 0 || (pending.needsReboot && request.mayReboot);
    if (!hasWork && !earlier) return task.log(msg`[patch.upToDate] the packages are up to date`);
    if (earlier && !hasWork) {
      task.log(msg`[patch.judgesAgain] the last update has not ended well, so the guest is checked again`);
      return this.conclude(earlier, () => assertWorking(work, earlier.services, request.waitSeconds));
    }
    const kept = earlier && (await this.keptWayBack(earlier, pending));
    if (!kept) await planWayBack(services, vmid, request.maySnapshot);
    if (pending.count > 0) {
      await assertGuestHasSpace(work);
      await runStep(work, 'download');
    }
    const before = await observeBefore(work, earlier?.services);
    const snapshot = kept ?? (await planWayBack(services, vmid, request.maySnapshot));
    if (!kept) await takeWayBack(services, vmid, snapshot, task);
    this.isIncomplete = pending.count > 0;
    await this.conclude({ snapshot, services: before }, async () => {
      await this.install(pending);
      await assertWorking(work, before, request.waitSeconds);
    });
    task.log(
      msg`[stack.previousState] the previous state is kept for 7 days in the snapshot '${snapshot}'. To go back, run 'ryokan rollback ${vmid} ${snapshot}'`,
    );
  }

  /** Returns the snapshot of an earlier update if the guest is still broken or half updated. A new one would be no way back. */
  private async keptWayBack(earlier: LastUpdate, pending: PendingPackages): Promise<string | undefined> {
    const { services, vmid, task, work } = this;
    const name = this.existing(earlier.snapshot);
    const works = () =>
      assertWorking({ ...work, task: { ...task, log: () => {} } }, earlier.services, 1).then(
        () => true,
        () => false,
      );
    const isHalfUpdated = earlier.isIncomplete || pending.isHalfInstalled;
    if (name === undefined || (!isHalfUpdated && (await works()))) return undefined;
    return (await renewWayBack(services, vmid, name, task)) ? name : undefined;
  }

  /** Stores the result, and throws if there is none. */
  private async list(): Promise<PendingPackages> {
    const { services, vmid, work, task } = this;
    const age = nowSeconds() - this.listTime;
    const isRecent = age >= 0 && age < maxListAgeSeconds;
    const checked = await attemptCheck(task, () => listPackages(work, isRecent ? 'list' : 'check'));
    if (!isRecent) this.listTime = checked.time;
    await saveState(services.store, vmid, {
      packages: { ...checked, time: this.listTime, listed: checked.time },
    });
    if (!checked.found) throw new RyokanError('failed', textIn(checked, 'problem') ?? '');
    return checked.found;
  }

  private async install(before: PendingPackages): Promise<void> {
    const { services, vmid, work, task, request } = this;
    const packages = failedCheck(msg`[patch.changed] an update has changed the packages. Check again`);
    await saveState(services.store, vmid, { packages });
    if (before.count > 0) await runStep(work, 'upgrade');
    this.isIncomplete = false;
    let after = await this.list();
    if (after.needsReboot && request.mayReboot) {
      await this.reboot();
      after = await this.list();
    } else if (after.needsReboot) task.log(msg`[patch.needsReboot] the guest needs a reboot`);
    if (after.count > 0) task.warn(msg`[patch.stillPending] updates that are still pending: ${after.count}`);
  }

  private async reboot(): Promise<void> {
    const { services, vmid, task } = this;
    const note = msg`[patch.rebooting] rebooting the guest`;
    task.log(note);
    task.progress(0, note);
    holdRunningShare(services, vmid, { wasRunning: true });
    // The guest's exit is handled between the two locks, as in any reboot.
    await withLockedGuest(services, vmid, task, (guest) => guest.shutdown({ timeout: shutdownSeconds }));
    // A canceled update must not leave the guest stopped.
    await withLockedGuest(
      services,
      vmid,
      { ...task, signal: new AbortController().signal },
      async (guest) => {
        if (!guest.isRunning()) await guest.start();
      },
    );
    task.keep();
    await waitForBoot(this.work);
  }

  private existing(snapshot: string | undefined): string | undefined {
    const { snapshots } = loadGuest(this.services, this.vmid).config;
    return snapshot !== undefined && snapshot in snapshots ? snapshot : undefined;
  }

  /** Records the start and the result of `change`. The error of a failure names the way back. */
  private async conclude(
    { snapshot, services: before }: Pick<LastUpdate, 'snapshot' | 'services'>,
    change: () => Promise<void>,
  ): Promise<void> {
    const { services, vmid, task } = this;
    const record = (result: LastUpdate['result'], problem?: AnyText) =>
      saveState(services.store, vmid, {
        last: {
          time: nowSeconds(),
          upid: task.upid,
          result,
          snapshot,
          services: result === 'ok' ? undefined : before,
          ...(this.isIncomplete && { isIncomplete: true }),
          ...withTexts({ problem }),
        },
      });
    await record('running');
    try {
      await change();
    } catch (cause) {
      const reason = task.signal.aborted ? interrupted : textOf(cause);
      await record('failed', reason);
      const wayBack = this.existing(snapshot);
      throw new RyokanError(
        'failed',
        wayBack === undefined
          ? msg`[patch.repairOrAccept] ${reason}. Repair the guest, or keep it as it is with 'ryokan updates ${vmid} --accept'`
          : msg`[patch.offerRollback] ${reason}. To go back, which discards all changes since the update began, run 'ryokan rollback ${vmid} ${wayBack}'`,
        { cause },
      );
    }
    await record('ok');
  }
}
