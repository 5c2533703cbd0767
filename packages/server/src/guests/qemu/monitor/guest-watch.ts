/** Tracks the state of one running VM through QMP events and periodic status queries. */

import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, joinTexts } from '@ryokan/api/text.ts';
import { guestLock } from '../../core/guest-lock.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { handleDeviceDeleted } from '../hotplug/follow-up.ts';
import { assertDiskSwitchRecorded } from '../lifecycle/pause.ts';
import { vmProcess } from '../lifecycle/process.ts';
import type { QmpClient, QmpEvent } from '../qmp/client.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { hasBitmapsToSave, holdExit, isFleecing, releaseExit } from '../saved-bitmaps/exit-hold.ts';
import { saveBitmaps } from '../saved-bitmaps/save-restore.ts';
import { type FailingDisk, failingDiskText, stateText, unresponsiveQemuText } from './guest-warning.ts';
import {
  type BlockCounters,
  BlockErrors,
  canResumeAfterNoSpace,
  canResumeAfterPathLoss,
  failingDisks,
} from './io-errors.ts';

/** Events that indicate a change of run state or a disk error. */
const stateEvents: ReadonlySet<string> = new Set([
  'STOP',
  'RESUME',
  'SUSPEND',
  'WAKEUP',
  'RESET',
  'GUEST_PANICKED',
  'BLOCK_IO_ERROR',
  'POWERDOWN',
]);

/** Time to wait for a QMP response before the VM is marked as unresponsive. */
export const qmpResponseTimeoutMs = 3_000;
/**
 * Effectively no timeout. The status query stays open until the connection closes, because a late response
 * shows that QEMU has recovered.
 */
const noTimeoutMs = 2 ** 31 - 1;

/** An error that has another cause than the paths pauses the VM again at once, which must not become a busy loop. */
const pathRetryIntervalMs = 10_000;

export class GuestWatch {
  /** The last run state that QEMU reported, such as running, paused, prelaunch or io-error. */
  qmpstatus = '';
  /** Machine type, such as `pc-i440fx-7.2`. */
  machine = '';
  /** Current problem with QEMU or its disks, if any. */
  private currentProblem: AnyText | undefined;
  /** Problems with the VM's helper processes. */
  private readonly helperProblems: AnyText[] = [];
  /** True while a status query is overdue. */
  silent = false;
  /** True once QEMU has announced its shutdown, so that its exit is not treated as a crash. */
  ending = false;
  /** True from the end of an outgoing migration until the guest resumes here. The migration kills this QEMU. */
  hasMigrated = false;
  private readonly errors: BlockErrors;
  private refreshing: Promise<void> | undefined;
  private refreshAgain = false;
  private pathRetryAt = 0;
  private poweringOff: Promise<void> | undefined;

  /** Subscribes to QMP events. Call `refresh` to fetch the initial state. */
  constructor(
    private readonly services: GuestServices,
    private readonly vmid: number,
    readonly qmp: QmpClient,
    private readonly onChange: () => void,
  ) {
    this.errors = new BlockErrors(qemuRunPaths(services.paths, vmid).ioErrors);
    qmp.onEvent((event) => this.handleEvent(event));
  }

  get qemuVersion(): string {
    const { major, minor, micro } = this.qmp.greeting.version.qemu;
    return `${major}.${minor}.${micro}`;
  }

  /** Describes what prevents the VM from working and how to fix it. */
  get warning(): AnyText | undefined {
    const problems = [
      ...(this.currentProblem === undefined ? [] : [this.currentProblem]),
      ...this.helperProblems,
    ];
    return problems.length === 0 ? undefined : joinTexts(problems, '\n');
  }

  /** Records that one of the VM's helper processes has exited. */
  helperEnded(problem: AnyText): void {
    this.helperProblems.push(problem);
    this.services.log.warn(
      { vmid: this.vmid, reason: String(problem) },
      'a running guest has lost what serves it',
    );
    this.onChange();
  }

  /**
   * Queries the machine type, which does not change while the VM runs. QEMU responds in order, so the value
   * is set by the time a later `refresh` resolves.
   */
  queryMachineType(): void {
    this.qmp.execute<string>('qom-get', { path: '/machine', property: 'type' }).then(
      (type) => {
        this.machine = type.replace(/-machine$/, '');
      },
      // QEMU exited before it answered the query.
      () => {},
    );
  }

  /** Updates the run state and the warning. Rejects if the connection closes. */
  refresh(): Promise<void> {
    // Events arrive in bursts. One more refresh after the current one covers all of them.
    if (this.refreshing) this.refreshAgain = true;
    this.refreshing ??= this.refreshUntilStable().finally(() => {
      this.refreshing = undefined;
    });
    return this.refreshing;
  }

  /** Takes over a VM with dirty bitmaps from an earlier daemon. Call it after the first `refresh`. */
  async adoptExit(): Promise<void> {
    if (this.qmpstatus === 'shutdown') this.finishPowerOff();
    else await holdExit(this.services.paths, this.vmid, this.qmp);
  }

  /** Makes sure that QEMU does not wait for this daemon, which is about to stop. */
  async releaseExit(): Promise<void> {
    await releaseExit(this.services.paths, this.vmid, this.qmp);
    await this.poweringOff;
  }

  private handleShutdown({ data }: QmpEvent): void {
    this.ending = true;
    // QEMU exits for these two reasons whatever its shutdown action is.
    if (data.reason !== 'host-qmp-quit' && data.reason !== 'host-signal') this.finishPowerOff();
  }

  /**
   * Saves the dirty bitmaps of a VM that has powered off, and terminates its QEMU. Does not take the guest lock,
   * because a shutdown task holds the lock while it waits for the exit.
   */
  private finishPowerOff(): void {
    const { services, vmid, qmp } = this;
    if (!hasBitmapsToSave(services.paths, vmid)) return;
    const finish = async () => {
      if (await isFleecing(qmp).catch(() => false)) return;
      // A migration or memory snapshot must not get the time to complete with a powered-off guest.
      const migration = await qmp.execute<{ status?: string }>('query-migrate').catch(() => undefined);
      if (migration?.status !== 'active' && migration?.status !== 'setup')
        await saveBitmaps(services, vmid, qmp);
      // QEMU may close the connection before it responds.
      await qmp.execute('quit').catch(() => {});
    };
    this.poweringOff ??= finish().finally(() => {
      this.poweringOff = undefined;
    });
  }

  private handleEvent(event: QmpEvent): void {
    if (event.event === 'SHUTDOWN') this.handleShutdown(event);
    if (event.event === 'MIGRATION') this.handleMigration(event);
    if (event.event === 'RESUME') this.hasMigrated = false;
    if (event.event === 'DEVICE_DELETED' && typeof event.data.device === 'string')
      void handleDeviceDeleted(this.services, this.vmid, event.data.device);
    if (event.event === 'BLOCK_IO_ERROR') this.errors.record(event);
    if (event.event === 'WATCHDOG')
      this.services.log.warn({ vmid: this.vmid, ...event.data }, 'the watchdog of a guest ran out');
    if (event.event === 'RESUME' || event.event === 'RESET') this.errors.resumed();
    // QEMU may exit during the query. The owner of the connection handles that case.
    if (stateEvents.has(event.event)) this.refresh().catch(() => {});
  }

  private handleMigration({ data }: QmpEvent): void {
    const isOutgoing = this.qmpstatus !== '' && this.qmpstatus !== 'inmigrate';
    if (isOutgoing) this.hasMigrated = data.status === 'completed';
    // A VM that arrives paused leaves `inmigrate` without a STOP or RESUME event.
    else this.refresh().catch(() => {});
  }

  private async refreshUntilStable(): Promise<void> {
    do {
      this.refreshAgain = false;
      const before = [this.qmpstatus, String(this.currentProblem)];
      this.qmpstatus = await this.queryRunState();
      if (this.qmpstatus === 'shutdown' && before[0] !== 'shutdown') void this.interruptReplication();
      this.currentProblem = await this.diagnose();
      if (before[0] !== this.qmpstatus || before[1] !== String(this.currentProblem)) this.onChange();
    } while (this.refreshAgain);
  }

  /** Queries the run state. QEMU responds in order, so the latest response reflects the latest event. */
  private async queryRunState(): Promise<string> {
    const overdueTimer = setTimeout(() => this.markUnresponsive(), qmpResponseTimeoutMs);
    try {
      const { status } = await this.qmp.execute<{ status: string }>(
        'query-status',
        {},
        { timeout: noTimeoutMs },
      );
      this.silent = false;
      return status;
    } finally {
      clearTimeout(overdueTimer);
    }
  }

  private markUnresponsive(): void {
    const process = vmProcess(this.services.paths, this.vmid);
    if (!process) return;
    this.silent = true;
    this.currentProblem = unresponsiveQemuText(this.services, this.vmid, process);
    this.services.log.warn(
      { vmid: this.vmid, reason: String(this.currentProblem) },
      'a guest does not answer',
    );
    this.onChange();
  }

  private async diagnose(): Promise<AnyText | undefined> {
    if ([...this.errors.current().values()].some(({ paused }) => !paused))
      this.errors.reconcile(await this.qmp.execute<BlockCounters[]>('query-blockstats'));
    const errors = this.errors.current();
    if (this.qmpstatus !== 'io-error' && errors.size === 0) return stateText(this.qmpstatus);
    const disks = await failingDisks(this.services, this.vmid, this.qmp, errors);
    if (this.qmpstatus === 'io-error' && this.shouldResume(disks)) await this.resumeAfterIoError();
    return disks.length === 0 ? undefined : joinTexts(disks.map(failingDiskText), '\n');
  }

  /**
   * A replication run keeps QEMU alive after the guest has powered off, so the VM could not be started until the
   * transfer ends. Asking for the guest lock makes the run give way, and the run then ends QEMU. A backup continues.
   */
  private async interruptReplication(): Promise<void> {
    const { locks, log } = this.services;
    const { vmid } = this;
    try {
      await guestLock({ locks }, 'qemu', vmid, { lockTimeoutMs: 0 }, async () => {});
    } catch (error) {
      if (error instanceof RyokanError && error.code === 'locked') return;
      log.warn({ vmid, reason: messageOf(error) }, 'the replication of a powered-off VM was not interrupted');
    }
  }

  private shouldResume(disks: readonly FailingDisk[]): boolean {
    if (!canResumeAfterPathLoss(disks)) return canResumeAfterNoSpace(disks);
    if (performance.now() < this.pathRetryAt) return false;
    this.pathRetryAt = performance.now() + pathRetryIntervalMs;
    return true;
  }

  /** Resumes a VM whose storage works again. Does nothing while a task holds the guest lock. */
  private async resumeAfterIoError(): Promise<void> {
    const { locks, log } = this.services;
    const { vmid } = this;
    try {
      const resume = async () => {
        assertDiskSwitchRecorded(this.services.paths, vmid);
        await this.qmp.execute('cont');
      };
      await guestLock({ locks }, 'qemu', vmid, { lockTimeoutMs: 0, allowsBackground: true }, resume);
      log.info({ vmid }, 'resumed a guest whose storage works again');
    } catch (error) {
      if (error instanceof RyokanError && error.code === 'locked') return;
      log.warn({ vmid, reason: messageOf(error) }, 'a guest could not be let go on');
    }
  }
}
