/**
 * Tracks running containers in the daemon. A start writes a pid file and LXC writes a file on exit, so
 * inotify detects both immediately. A killed LXC monitor process writes nothing and is detected by polling.
 *
 * A reboot from inside the container is handled as an exit followed by a start, so that pending changes take
 * effect.
 */

import { type FSWatcher, watch } from 'node:fs';
import { messageOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { every, type Periodic } from '../../host/every.ts';
import { isAlive } from '../../host/process/procfs.ts';
import { waitForExit } from '../../host/process/terminate.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { handleExitOutsideTask } from '../core/on-exit.ts';
import { isSameBoot, type Outages } from '../core/outages.ts';
import { holdRunningShare } from '../core/quota/restart.ts';
import type { RunningGuest } from '../core/running-guests.ts';
import { programOutage } from './application/exit.ts';
import { containerCgroup } from './cgroup.ts';
import { containerPending } from './lifecycle/pending.ts';
import {
  containersWithPidFile,
  initFailure,
  initProcess,
  isRunning,
  lastExitReason,
  monitorProcess,
} from './lifecycle/process.ts';
import { containerRuntime } from './lifecycle/runtime.ts';
import { containerReading } from './metrics.ts';

/** Interval between polls of each container. */
const pollIntervalMs = 5_000;
/** Timeout for the LXC monitor process to exit after the container has exited. */
const monitorExitTimeoutMs = 30_000;
/**
 * Maximum time to wait for the container's lock before cleaning up or restarting after a reboot. A backup can
 * hold the lock for hours.
 */
const lockTimeoutMs = 24 * 3600_000;

export class LxcMonitor {
  private readonly guests = new Map<number, RunningGuest>();
  /** VMIDs of the containers that were frozen at the last poll. */
  private readonly frozen = new Set<number>();
  private watcher: FSWatcher | undefined;
  private timer: Periodic | undefined;
  private closed = false;

  constructor(
    private readonly services: GuestServices,
    private readonly onChange: (vmid: number) => void,
    /** Called when a container has exited for a reboot and must be started again. */
    private readonly onReboot: (vmid: number) => Promise<unknown>,
    private readonly outages: Outages,
  ) {}

  /**
   * Attaches to running containers, cleans up after those that have exited, and starts watching for new ones.
   */
  async open(): Promise<void> {
    const { paths, log } = this.services;
    this.watcher = watch(paths.lxcRun, (_event, name) => {
      const [, vmid, kind] = /^(\d+)\.(pid|ended)$/.exec(name ?? '') ?? [];
      if (vmid === undefined) return;
      if (kind === 'pid') this.attach(Number(vmid));
      else void this.handleExit(Number(vmid));
    });
    this.watcher.on('error', (error) =>
      log.error({ err: error }, 'containers that start are no longer noticed'),
    );
    this.timer = every('the container monitor', pollIntervalMs, () => this.pollAll());
    for (const vmid of containersWithPidFile(paths)) {
      if (isRunning(paths, vmid)) this.attach(vmid);
      else await this.handleExit(vmid, { wasUnwatched: true });
    }
  }

  get(vmid: number): RunningGuest | undefined {
    return this.guests.get(vmid);
  }

  /**
   * Like `get`, but also finds a container that has just started and whose file event has not arrived yet.
   */
  settled(vmid: number): RunningGuest | undefined {
    if (!this.guests.has(vmid)) this.attach(vmid);
    return this.guests.get(vmid);
  }

  all(): IterableIterator<RunningGuest> {
    return this.guests.values();
  }

  /** Returns a description and remedy if the container exited unexpectedly. */
  warning(vmid: number): AnyText | undefined {
    return this.outages.reason(vmid);
  }

  close(): void {
    this.closed = true;
    this.watcher?.close();
    void this.timer?.stop();
  }

  private attach(vmid: number): void {
    const { paths, settings } = this.services;
    const monitor = monitorProcess(paths, vmid);
    if (!monitor || this.closed || this.guests.get(vmid)?.monitorPid === monitor.pid) return;
    const init = initProcess(paths, vmid);
    this.outages.end(vmid);
    const reading = containerReading(vmid, settings.controlGroup);
    const { frozen } = containerCgroup(vmid, settings.controlGroup);
    const process = init ?? monitor;
    this.guests.set(vmid, { vmid, process, monitorPid: monitor.pid, watch: undefined, reading, frozen });
    this.onChange(vmid);
  }

  private pollAll(): void {
    for (const { vmid, frozen } of [...this.guests.values()]) {
      if (!isRunning(this.services.paths, vmid)) void this.handleExit(vmid);
      else if (frozen?.() !== this.frozen.has(vmid)) this.noteFreeze(vmid);
    }
    for (const vmid of containersWithPidFile(this.services.paths)) this.attach(vmid);
  }

  /** Handles a container exit. The LXC monitor process exits at the same time or shortly afterward. */
  private async handleExit(vmid: number, { wasUnwatched = false } = {}): Promise<void> {
    const { paths, log } = this.services;
    const exitReason = lastExitReason(paths, vmid);
    const guest = this.guests.get(vmid);
    const monitor = monitorProcess(paths, vmid);
    if (monitor && exitReason === undefined) return;
    if (monitor) await waitForExit(monitor, monitorExitTimeoutMs);
    if (this.closed || (monitor && isAlive(monitor.pid, monitor.startTime))) return;
    // A missing exit reason does not prove a crash here, because a stop task may have cleaned up already.
    if (guest && this.guests.get(vmid) === guest) this.guests.delete(vmid);
    this.onChange(vmid);
    const reboots = exitReason === 'reboot' && guest !== undefined;
    try {
      const releaseShare = reboots ? holdRunningShare(this.services, vmid) : undefined;
      try {
        await handleExitOutsideTask(this.services, containerRuntime, vmid, lockTimeoutMs, async () => {
          if (guest || isSameBoot(paths)) this.noteUnplannedExit(vmid, wasUnwatched);
        });
        if (reboots) await this.onReboot(vmid);
      } finally {
        releaseShare?.();
      }
    } catch (error) {
      log.warn({ vmid, reason: messageOf(error) }, 'could not clean up after a container');
    }
    this.attach(vmid);
    await containerPending.applyAfterExit(this.services, vmid);
  }

  private noteFreeze(vmid: number): void {
    if (!this.frozen.delete(vmid)) this.frozen.add(vmid);
    this.onChange(vmid);
  }

  private noteCrash(vmid: number): void {
    const text = msg`[lxc.monitorKilled] The LXC monitor process of the container was killed at ${new Date().toISOString()}, which also stopped the container. Start it again`;
    this.outages.begin(vmid, text);
    this.onChange(vmid);
  }

  /** Runs under the guest lock. A task that has stopped the container has removed its pid file by then. */
  private noteUnplannedExit(vmid: number, wasUnwatched: boolean): void {
    const { paths } = this.services;
    if (isRunning(paths, vmid) || !containersWithPidFile(paths).includes(vmid) || this.outages.reason(vmid))
      return;
    if (lastExitReason(paths, vmid) === undefined) return this.noteCrash(vmid);
    if (wasUnwatched && lastExitReason(paths, vmid) === 'reboot') {
      const text = msg`[health.rebootedUnseen] The container shut down for a reboot while Ryokan was not running. Start it again`;
      this.outages.begin(vmid, text);
      this.onChange(vmid);
      return;
    }
    const failure = initFailure(paths, vmid);
    const ofProgram =
      lastExitReason(paths, vmid) === 'stop' ? programOutage(this.services, vmid, failure) : undefined;
    if (failure === undefined && !ofProgram) return;
    this.outages.begin(
      vmid,
      ofProgram ??
        msg`[health.initFailed] The init process of the container ended unexpectedly (${failure ?? ''}). Check the kernel log of the node for a lack of memory, then start the container again`,
    );
    this.onChange(vmid);
  }
}
