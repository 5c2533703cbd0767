/**
 * Executes the agent's guest actions on this node. It uses the same tasks that users start, in sequence if an
 * action needs several.
 */

import { messageOf } from '@ryokan/api/errors.ts';
import { nodeReplicationRun } from '@ryokan/api/methods/migration/replication.ts';
import { taskOutcome } from '@ryokan/api/schema/upid.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { epochOf, fenceBeforeStart } from '../../guests/core/ha-start.ts';
import { guestDriver, isGuestRunning } from '../../guests/drivers.ts';
import { powerMethods } from '../../guests/power-methods.ts';
import { ownShutdownTimeout } from '../../guests/startup-order.ts';
import { recordUnexpected } from '../../host/unexpected-errors.ts';
import { startMigration } from '../../migration/migrate.ts';
import { replicationJobs } from '../../replication/jobs.ts';
import { vmidOf } from '../configuration.ts';
import type { Outcome, Work } from '../env.ts';
import type { HaRuntimeServices } from './services.ts';

/** User that HA runs its tasks as. */
const author = 'root@pam';
/** Maximum number of outcomes to keep. */
const maxOutcomes = 1000;
/** How long a stop waits for another task of the guest. A failed stop puts the service into the state error. */
const lockTimeoutMs = 30 * 60_000;

export class GuestActions {
  private readonly outcomes = new Map<string, Outcome>();
  /** The newest stop of each guest, by VMID. */
  private readonly stops = new Map<number, AbortController>();

  constructor(
    private readonly services: HaRuntimeServices,
    private readonly onEnd: () => void,
  ) {}

  outcome(id: string): Outcome | undefined {
    return this.outcomes.get(id);
  }

  begin(work: Work): void {
    this.outcomes.set(work.id, 'running');
    for (const [id, outcome] of this.outcomes)
      if (this.outcomes.size > maxOutcomes && outcome !== 'running') this.outcomes.delete(id);
    const end = (outcome: Outcome) => {
      this.outcomes.set(work.id, outcome);
      this.onEnd();
    };
    this.execute(work).then(end, (error: unknown) => {
      const reason = messageOf(error);
      this.services.log.warn({ sid: work.sid, work: work.kind, reason }, 'HA could not carry this out');
      end(this.isOurs(work) ? 'failed' : 'stale');
    });
  }

  private isOurs({ sid }: Work): boolean {
    return guestOwner(this.services.store, vmidOf(sid))?.node === this.services.settings.node;
  }

  private async execute(work: Work): Promise<Outcome> {
    const { store } = this.services;
    const vmid = vmidOf(work.sid);
    // The start task checks the owner and epoch again in its own transaction (guests/core/ha-start.ts).
    if (!this.isOurs(work) || epochOf(store, vmid) !== work.epoch) return 'stale';
    if (work.kind === 'start') return this.start(vmid, work.timeout);
    if (work.kind === 'stop') return work.isFence ? this.fence(vmid) : this.stop(vmid, work.timeout);
    return this.move(vmid, work.target, work.online);
  }

  private async start(vmid: number, timeoutSeconds: number): Promise<Outcome> {
    const { tasks, settings, paths } = this.services;
    const { start } = this.methodsOf(vmid);
    const upid = await tasks.start(start, { node: settings.node, vmid }, author);
    const { type } = guestDriver(this.services, vmid);
    const abort = (): void => {
      if (isGuestRunning(paths, vmid)) return;
      // The start is waiting for a scheduled snapshot.
      if (this.services.locks.isReserved?.(`${type}-${vmid}`)) return void timer.refresh();
      tasks.stop(upid).catch((error: unknown) => recordUnexpected(error, 'the time limit of an HA start'));
    };
    const timer = setTimeout(abort, timeoutSeconds * 1000).unref();
    return this.waitForTask(upid).finally(() => clearTimeout(timer));
  }

  private async fence(vmid: number): Promise<Outcome> {
    const { services } = this;
    const { type, config } = guestDriver(services, vmid);
    const { signal } = new AbortController();
    await guestLock(services, type, vmid, { signal, lockTimeoutMs }, async () => {
      // A start that held the lock has fenced the disks itself, and its own client must not be locked out.
      if (!isGuestRunning(services.paths, vmid)) await fenceBeforeStart(services, config, vmid);
    });
    return 'done';
  }

  private async stop(vmid: number, timeout: number | undefined): Promise<Outcome> {
    const { tasks, settings, store } = this.services;
    const { type } = guestDriver(this.services, vmid);
    const { stop, shutdown, reboot } = powerMethods[type];
    // An earlier stop that still waits for the lock would compete with this one.
    this.stops.get(vmid)?.abort();
    const own = new AbortController();
    this.stops.set(vmid, own);
    // These tasks hold the guest lock while they wait for the guest. `tasks.start` skips the check that overrules them.
    if (timeout === 0)
      for (const typefilter of [shutdown, reboot].flatMap(({ task }) => task?.type ?? []))
        for (const { upid } of tasks.list({ source: 'active', vmid, typefilter }).rows)
          await tasks.stop(upid);
    await guestLock(this.services, type, vmid, { signal: own.signal, lockTimeoutMs }, async () => {});
    const seconds = timeout ?? ownShutdownTimeout(store, vmid);
    const target = { node: settings.node, vmid };
    const timeoutOption = seconds === undefined ? {} : { timeout: seconds };
    return this.waitForTask(
      timeout === 0
        ? await tasks.start(stop, target, author)
        : await tasks.start(shutdown, { ...target, ...timeoutOption, forceStop: true }, author),
    );
  }

  private async move(vmid: number, to: string, isOnline: boolean): Promise<Outcome> {
    const { store, tasks, settings, paths } = this.services;
    const runs = () => isGuestRunning(paths, vmid);
    const job = replicationJobs(store).find(
      (candidate) => candidate.vmid === vmid && candidate.target === to,
    );
    // Replicate before stopping the guest, to shorten the downtime.
    if (job && runs() && !isOnline)
      await this.waitForTask(
        await tasks.start(nodeReplicationRun, { node: settings.node, id: job.id }, author),
      );
    if (runs() && !isOnline && (await this.stop(vmid, undefined)) === 'failed') return 'failed';
    const upid = await startMigration(this.services, { vmid, target: to }, author);
    return upid === undefined ? 'done' : this.waitForTask(upid);
  }

  private methodsOf(vmid: number) {
    return powerMethods[guestDriver(this.services, vmid).type];
  }

  private async waitForTask(upid: string): Promise<Outcome> {
    const { status = '' } = await this.services.tasks.wait(upid);
    return taskOutcome(status) === 'failed' ? 'failed' : 'done';
  }
}
