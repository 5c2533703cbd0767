/**
 * Monitors running VMs for the daemon. Keeps one QMP connection to each VM's event socket for the lifetime of
 * its QEMU process. Starts are detected with inotify when the socket appears, and exits when the connection
 * closes, so neither needs polling.
 */

import { EventEmitter, once } from 'node:events';
import { existsSync, type FSWatcher, watch } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { assertNotDryRun } from '../../../config-store/dry-run.ts';
import { every, type Periodic } from '../../../host/every.ts';
import { logSize } from '../../../host/process/log-rotation.ts';
import type { ProcessId } from '../../../host/process/pidfile.ts';
import { guestLockName } from '../../../tasks/locks.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { guestOwner, salvageGuest } from '../../core/guest-store.ts';
import { handleExitOutsideTask } from '../../core/on-exit.ts';
import { isSameBoot, Outages } from '../../core/outages.ts';
import { withoutArgsValues } from '../args-secrets.ts';
import { connectVmQmp } from '../confinement/vm-qmp.ts';
import { vmPending } from '../lifecycle/pending.ts';
import { requireRunningVm } from '../lifecycle/power.ts';
import {
  isRunning,
  qemuLogTail,
  runningVms,
  vmidsWithPidFile,
  vmProcess,
  waitForExit,
} from '../lifecycle/process.ts';
import { vmRuntime } from '../lifecycle/runtime.ts';
import type { QmpClient } from '../qmp/client.ts';
import { watchHelpers } from '../resources/helper-watch.ts';
import type { TpmServices } from '../resources/tpm-export.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { crashText, qemuUnresponsiveError, unresponsiveQemuText } from './guest-warning.ts';
import { GuestWatch, qmpResponseTimeoutMs } from './guest-watch.ts';
import { foreignSignal } from './signals.ts';
import { TpmServers } from './tpm-servers.ts';

export interface RunningGuest {
  readonly vmid: number;
  readonly process: ProcessId;
  /**
   * Undefined until QEMU has responded once. It can stay undefined, for example if the QEMU process is in the
   * stopped state when the daemon restarts.
   */
  readonly watch: GuestWatch | undefined;
}

/** Initial and maximum backoff between attempts to connect to an unresponsive VM. */
const initialRetryDelayMs = 500;
const maxRetryDelayMs = 5_000;
/** Maximum time that `settled` waits for the state of a VM that has just started. */
const settleTimeoutMs = 1000;
/** Maximum time that daemon startup waits for VMs to respond. */
const startupTimeoutMs = 3000;
/** Interval between health checks of each VM. A hung QEMU emits no events. */
const healthCheckIntervalMs = 5_000;

/** Time to wait for QEMU to exit after its connection has closed. */
const exitTimeoutMs = 2_000;

/** After a helper process exits, how long to wait for QEMU to exit too before warning about the helper. */
const helperGracePeriodMs = 1_000;

/** Maximum time that `connection` waits for the connection to a VM. */
const connectTimeoutMs = 10_000;

export class QemuMonitor {
  private readonly guests = new Map<number, RunningGuest>();
  private readonly connecting = new Set<number>();
  private watcher: FSWatcher | undefined;
  private healthCheckTimer: Periodic | undefined;
  private closed = false;
  private readonly events = new EventEmitter();
  private readonly tpmServers: TpmServers;

  constructor(
    private readonly services: TpmServices,
    private readonly onChange: (vmid: number) => void,
    private readonly outages = new Outages(services),
  ) {
    this.tpmServers = new TpmServers(services, onChange);
  }

  /** Attaches to the VMs that are already running and starts watching for new ones. */
  async open(): Promise<void> {
    const { qemuRun } = this.services.paths;
    this.watcher = watch(qemuRun, (_event, name) => {
      const vmid = /^(\d+)\.(?:event|pid)$/.exec(name ?? '')?.[1];
      if (vmid !== undefined) void this.attach(Number(vmid));
    });
    this.watcher.on('error', (error) =>
      this.services.log.error({ err: error }, 'guests that start are no longer noticed'),
    );
    this.healthCheckTimer = every('the VM monitor', healthCheckIntervalMs, () => this.refreshAll());
    const found = runningVms(this.services.paths);
    const attached = Promise.all(found.map((vmid) => this.attach(vmid)));
    // An unresponsive VM must not block daemon startup.
    await Promise.race([attached, sleep(startupTimeoutMs, undefined, { ref: false })]);
    await this.cleanUpEnded(found);
  }

  private refreshAll(): void {
    for (const { vmid, watch } of this.guests.values()) {
      watch?.refresh().catch(() => {});
      void this.tpmServers.check(vmid);
    }
  }

  /** Cleans up after VMs that exited while the daemon was not running. */
  private async cleanUpEnded(running: readonly number[]): Promise<void> {
    const ended = vmidsWithPidFile(this.services.paths).filter((vmid) => !running.includes(vmid));
    const reason = msg`[health.crashedUnseen] QEMU was killed or crashed while Ryokan was not running. Check the kernel log of the node, then start the guest again`;
    const ifKilled = isSameBoot(this.services.paths) ? reason : undefined;
    await Promise.all(ended.map((vmid) => this.cleanUp(vmid, ifKilled)));
  }

  /** QEMU removes its sockets in an orderly exit, and so does a task that kills it. Needs the guest lock. */
  private wasKilled(vmid: number): boolean {
    const { paths } = this.services;
    return !isRunning(paths, vmid) && existsSync(qemuRunPaths(paths, vmid).event) && !this.isElsewhere(vmid);
  }

  get(vmid: number): RunningGuest | undefined {
    return this.guests.get(vmid);
  }

  /**
   * Like `get`, but waits briefly for a running VM that is not connected yet. This happens when a request
   * arrives right after the start completes.
   */
  async settled(vmid: number): Promise<RunningGuest | undefined> {
    const deadline = Date.now() + settleTimeoutMs;
    while (!this.guests.has(vmid) && isRunning(this.services.paths, vmid) && Date.now() < deadline)
      await this.connected(deadline - Date.now());
    return this.guests.get(vmid);
  }

  all(): IterableIterator<RunningGuest> {
    return this.guests.values();
  }

  /** Returns an actionable message about a problem with a running VM, or about the crash of a stopped one. */
  warning(vmid: number): AnyText | undefined {
    const guest = this.guests.get(vmid);
    if (!guest) return this.outages.reason(vmid);
    const problems = [
      this.tpmServers.warning(vmid),
      guest.watch ? guest.watch.warning : unresponsiveQemuText(this.services, vmid, guest.process),
    ].filter((problem) => problem !== undefined);
    return problems.length > 1 ? joinTexts(problems, '\n') : problems[0];
  }

  /**
   * Returns the QMP connection of a running VM, waiting for it if the VM has just started. Rejects with
   * 'state' if the VM is not running, or with 'unavailable' if it does not respond.
   */
  async connection(vmid: number): Promise<QmpClient> {
    assertNotDryRun(`a command to VM ${vmid}`);
    const deadline = Date.now() + connectTimeoutMs;
    for (;;) {
      const guest = this.guests.get(vmid);
      if (guest && (!guest.watch || guest.watch.silent))
        throw qemuUnresponsiveError(this.services, vmid, guest.process);
      if (guest?.watch) return guest.watch.qmp;
      const process = requireRunningVm(this.services, vmid);
      if (Date.now() >= deadline) throw qemuUnresponsiveError(this.services, vmid, process);
      await this.connected(deadline - Date.now());
    }
  }

  /** Resolves when a connection to any VM is established, or after `timeoutMs` at the latest. */
  private async connected(timeoutMs: number): Promise<void> {
    const ended = new AbortController();
    try {
      await Promise.race([
        once(this.events, 'connected', { signal: ended.signal }),
        // Wake up regularly so that the caller notices a VM that exits in the meantime.
        sleep(Math.min(timeoutMs, 500), undefined, { signal: ended.signal }),
      ]);
    } finally {
      ended.abort();
    }
  }

  /** Lets all VMs exit without the daemon. An unresponsive VM does not block the daemon's shutdown. */
  async releaseExits(): Promise<void> {
    const released = Promise.allSettled([...this.guests.values()].map(({ watch }) => watch?.releaseExit()));
    await Promise.race([released, sleep(qmpResponseTimeoutMs, undefined, { ref: false })]);
  }

  close(): void {
    this.closed = true;
    this.watcher?.close();
    void this.healthCheckTimer?.stop();
    for (const guest of this.guests.values()) guest.watch?.qmp.close();
  }

  /** Connects to a VM, retrying for as long as it is running but unresponsive. */
  private async attach(vmid: number): Promise<void> {
    if (this.guests.get(vmid)?.watch || this.connecting.has(vmid)) return;
    this.connecting.add(vmid);
    const { paths } = this.services;
    let overdueTimer: NodeJS.Timeout | undefined;
    // The VM may be restarted in the meantime, and a new QEMU process gets its own timeout.
    const startResponseTimer = (expected: ProcessId | undefined) => {
      overdueTimer = setTimeout(() => {
        const now = vmProcess(paths, vmid);
        if (now && now.pid === expected?.pid && now.startTime === expected.startTime)
          this.markUnresponsive(vmid);
        else startResponseTimer(now);
      }, qmpResponseTimeoutMs);
    };
    startResponseTimer(vmProcess(paths, vmid));
    try {
      const outcome = await waitUntil(
        async () => {
          if (this.closed || !isRunning(paths, vmid)) return 'ended';
          return (await this.connect(vmid)) && 'connected';
        },
        { intervalMs: initialRetryDelayMs, maxIntervalMs: maxRetryDelayMs, ref: false },
      );
      if (outcome === 'connected') return;
    } finally {
      clearTimeout(overdueTimer);
      this.connecting.delete(vmid);
    }
    const silent = this.guests.get(vmid);
    if (silent) this.detach(silent);
    // The VM exited before the monitor could connect.
    else if (!this.closed && vmidsWithPidFile(paths).includes(vmid)) void this.cleanUp(vmid);
  }

  /** Lists a running VM as unresponsive. Used for a VM whose QEMU has not responded even once. */
  private markUnresponsive(vmid: number): void {
    const process = vmProcess(this.services.paths, vmid);
    if (!process || this.closed) return;
    this.guests.set(vmid, { vmid, process, watch: undefined });
    this.services.log.warn(
      { vmid, reason: String(unresponsiveQemuText(this.services, vmid, process)) },
      'a guest does not answer',
    );
    this.onChange(vmid);
  }

  private async connect(vmid: number): Promise<boolean> {
    const { paths, log } = this.services;
    try {
      const qmp = await connectVmQmp(this.services, vmid, 'event', { timeout: 15_000, waitForSocket: true });
      // Subscribe to events before querying the state. Otherwise an event right after the response would be
      // lost and the state would stay stale.
      const watch = new GuestWatch(this.services, vmid, qmp, () => this.onChange(vmid));
      const logStart = logSize(qemuRunPaths(paths, vmid).log);
      watch.queryMachineType();
      await watch.refresh();
      // Look up the process only after connecting, because the VM may have been restarted during the wait.
      const process = vmProcess(paths, vmid);
      if (!process || this.closed) {
        qmp.close();
        return false;
      }
      const guest: RunningGuest = { vmid, process, watch };
      this.guests.set(vmid, guest);
      // A closed connection is handled below.
      watch.adoptExit().catch(() => {});
      this.outages.end(vmid);
      this.events.emit('connected');
      const unwatch = watchHelpers(paths, vmid, (problem) => void this.helperEnded(watch, problem));
      void qmp.closed.then(() => {
        unwatch();
        return this.handleDisconnect(guest, watch, logStart);
      });
      this.onChange(vmid);
      return true;
    } catch (error) {
      if (isRunning(paths, vmid))
        log.warn({ vmid, reason: messageOf(error) }, 'cannot follow a running guest');
      return false;
    }
  }

  /**
   * Reports a helper's exit unless QEMU exits shortly afterward, since helpers also exit during a normal
   * shutdown.
   */
  private async helperEnded(watch: GuestWatch, problem: AnyText): Promise<void> {
    const ending = watch.qmp.closed.then(() => true);
    if (!(await Promise.race([ending, sleep(helperGracePeriodMs, false, { ref: false })])))
      watch.helperEnded(problem);
  }

  /** Handles a closed connection, which usually means that QEMU has exited or is about to. */
  private async handleDisconnect(guest: RunningGuest, watch: GuestWatch, logStart: number): Promise<void> {
    const gone = this.closed || (await waitForExit(guest.process, exitTimeoutMs));
    // QEMU announces every orderly shutdown, even a shutdown triggered by a signal, so an unannounced exit is
    // a crash. If QEMU was unresponsive, a task may have killed it, which only the cleanup can tell.
    const isExpected = watch.ending || watch.silent || watch.hasMigrated;
    if (gone && !this.closed && !isExpected && !this.isElsewhere(guest.vmid) && !this.wasStopped(guest))
      this.noteCrash(guest.vmid, logStart);
    this.detach(guest);
  }

  /**
   * Returns true if a task is stopping the VM or has cleaned up after it. A busy daemon can miss QEMU's announcement,
   * because a write to the closed socket discards the unread events.
   */
  private wasStopped({ vmid }: RunningGuest): boolean {
    const holder = this.services.locks.holder(guestLockName('qemu', vmid)) ?? '';
    return /:qm(?:stop|shutdown|reboot):/.test(holder) || !this.wasKilled(vmid);
  }

  /** A migration kills the QEMU on the node that does not own the guest afterward. */
  private isElsewhere(vmid: number): boolean {
    const { store, settings } = this.services;
    const owner = guestOwner(store, vmid);
    return owner !== undefined && owner.node !== settings.node;
  }

  private noteCrash(vmid: number, logStart: number): void {
    const { store, paths } = this.services;
    const owner = guestOwner(store, vmid);
    const args = owner && salvageGuest(store, owner.type, owner.node, vmid).file.properties.args;
    const logTail = withoutArgsValues(qemuLogTail(paths, vmid, logStart), args);
    this.outages.begin(vmid, crashText(new Date(), logTail));
  }

  /** Needs the guest lock. A shutdown of the host signals all processes, so an earlier boot does not count. */
  private noteForeignSignal(vmid: number): void {
    const { paths } = this.services;
    if (isRunning(paths, vmid) || this.outages.reason(vmid)) return;
    const signal = foreignSignal(paths, vmid);
    if (signal && isSameBoot(paths) && !this.isElsewhere(vmid))
      this.outages.begin(vmid, crashText(signal.time, signal.line));
  }

  private detach(guest: RunningGuest): void {
    if (this.guests.get(guest.vmid) === guest) this.guests.delete(guest.vmid);
    this.tpmServers.forget(guest.vmid);
    if (this.closed) return;
    this.onChange(guest.vmid);
    // A node that runs out of memory stalls QEMU before it kills it.
    const { watch } = guest;
    const wasSilent = watch?.silent && !watch.ending && !watch.hasMigrated;
    void this.cleanUp(guest.vmid, wasSilent ? crashText(new Date(), '') : undefined);
  }

  /**
   * Removes the tap devices and sockets of a VM that exited on its own. A task that stops a VM holds the
   * guest lock and does its own cleanup. `ifKilled` is the outage to record if something else has killed QEMU.
   */
  private async cleanUp(vmid: number, ifKilled?: AnyText): Promise<void> {
    const before = async () => {
      if (ifKilled && this.wasKilled(vmid) && !this.outages.reason(vmid)) this.outages.begin(vmid, ifKilled);
      this.noteForeignSignal(vmid);
    };
    try {
      await handleExitOutsideTask(this.services, vmRuntime, vmid, 600_000, before);
      this.onChange(vmid);
      // Reattach in case only the connection was lost or the VM has been restarted since.
      await Promise.all([this.attach(vmid), vmPending.applyAfterExit(this.services, vmid)]);
    } catch (error) {
      this.services.log.warn({ vmid, reason: messageOf(error) }, 'could not clean up after a guest');
    }
  }
}
