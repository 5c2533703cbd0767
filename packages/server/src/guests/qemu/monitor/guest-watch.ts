/** Tracks the state of one running VM through QMP events and periodic status queries. */

import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, joinTexts } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { followRelease } from '../hotplug/follow-up.ts';
import { guestProcess } from '../lifecycle/process.ts';
import type { QmpClient, QmpEvent } from '../qmp/client.ts';
import { failingDiskText, silenceText, stateText } from './guest-warning.ts';
import { BlockErrors, failingDisks, hasRoomAgain } from './io-errors.ts';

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
export const answerPatience = 3_000;
/**
 * Effectively no timeout. The status query stays open until the connection closes, because a late response
 * shows that QEMU has recovered.
 */
const untilClosed = 2 ** 31 - 1;

export class GuestWatch {
  /** The last run state that QEMU reported, such as running, paused, prelaunch or io-error. */
  qmpstatus = '';
  /** Machine type, such as `pc-i440fx-7.2`. */
  machine = '';
  /** Current problem with QEMU or its disks, if any. */
  private trouble: AnyText | undefined;
  /** Problems with the VM's helper processes. */
  private readonly helperProblems: AnyText[] = [];
  /** True while a status query is overdue. */
  silent = false;
  /** True once QEMU has announced its shutdown, so that its exit is not treated as a crash. */
  ending = false;
  private readonly errors = new BlockErrors();
  private looking: Promise<void> | undefined;
  private again = false;

  /** Subscribes to QMP events. Call `refresh` to fetch the initial state. */
  constructor(
    private readonly services: GuestServices,
    private readonly vmid: number,
    readonly qmp: QmpClient,
    private readonly onChange: () => void,
  ) {
    qmp.onEvent((event) => this.hear(event));
  }

  get qemuVersion(): string {
    const { major, minor, micro } = this.qmp.greeting.version.qemu;
    return `${major}.${minor}.${micro}`;
  }

  /** Describes what prevents the VM from working and how to fix it. */
  get warning(): AnyText | undefined {
    const problems = [...(this.trouble === undefined ? [] : [this.trouble]), ...this.helperProblems];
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
  ask(): void {
    this.qmp.execute<string>('qom-get', { path: '/machine', property: 'type' }).then(
      (type) => {
        this.machine = type.replace(/-machine$/, '');
      },
      // QEMU exited before it answered the query.
      () => {},
    );
  }

  /** Updates the run state and the warning. Rejects if the connection closes. */
  look(): Promise<void> {
    // Events arrive in bursts. One more refresh after the current one covers all of them.
    if (this.looking) this.again = true;
    this.looking ??= this.lookUntilQuiet().finally(() => {
      this.looking = undefined;
    });
    return this.looking;
  }

  private hear(event: QmpEvent): void {
    if (event.event === 'SHUTDOWN') this.ending = true;
    if (event.event === 'DEVICE_DELETED' && typeof event.data.device === 'string')
      void followRelease(this.services, this.vmid, event.data.device);
    if (event.event === 'BLOCK_IO_ERROR') this.errors.hear(event);
    if (event.event === 'WATCHDOG')
      this.services.log.warn({ vmid: this.vmid, ...event.data }, 'the watchdog of a guest ran out');
    if (event.event === 'RESUME' || event.event === 'RESET') this.errors.resumed();
    // QEMU may exit during the query. The owner of the connection handles that case.
    if (stateEvents.has(event.event)) this.look().catch(() => {});
  }

  private async lookUntilQuiet(): Promise<void> {
    do {
      this.again = false;
      const before = [this.qmpstatus, String(this.trouble)];
      this.qmpstatus = await this.askState();
      this.trouble = await this.findTrouble();
      if (before[0] !== this.qmpstatus || before[1] !== String(this.trouble)) this.onChange();
    } while (this.again);
  }

  /** Queries the run state. QEMU responds in order, so the latest response reflects the latest event. */
  private async askState(): Promise<string> {
    const late = setTimeout(() => this.fallSilent(), answerPatience);
    try {
      const { status } = await this.qmp.execute<{ status: string }>(
        'query-status',
        {},
        { timeout: untilClosed },
      );
      this.silent = false;
      return status;
    } finally {
      clearTimeout(late);
    }
  }

  private fallSilent(): void {
    const process = guestProcess(this.services.paths, this.vmid);
    if (!process) return;
    this.silent = true;
    this.trouble = silenceText(process);
    this.services.log.warn({ vmid: this.vmid, reason: String(this.trouble) }, 'a guest does not answer');
    this.onChange();
  }

  private async findTrouble(): Promise<AnyText | undefined> {
    const errors = this.errors.current();
    if (this.qmpstatus !== 'io-error' && errors.size === 0) return stateText(this.qmpstatus);
    const disks = await failingDisks(this.services, this.vmid, this.qmp, errors);
    if (this.qmpstatus === 'io-error' && hasRoomAgain(disks)) await this.goOn();
    return disks.length === 0 ? undefined : joinTexts(disks.map(failingDiskText), '\n');
  }

  /** Resumes a VM whose storage has free space again. Does nothing while a task holds the guest lock. */
  private async goOn(): Promise<void> {
    const { locks, log } = this.services;
    const { vmid } = this;
    try {
      await locks.with(`qemu-${vmid}`, async () => void (await this.qmp.execute('cont')), { timeout: 0 });
      log.info({ vmid }, 'there is room on the storage again: the guest goes on');
    } catch (error) {
      if (error instanceof RyokanError && error.code === 'locked') return;
      log.warn({ vmid, reason: messageOf(error) }, 'a guest could not be let go on');
    }
  }
}
