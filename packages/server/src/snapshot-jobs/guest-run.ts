/** One guest's part in a run of a snapshot job. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { removeSnapshot } from '../guests/core/snapshots/removal.ts';
import { takeSnapshot } from '../guests/core/snapshots/snapshot.ts';
import { guestDrivers } from '../guests/drivers.ts';
import type { TaskContext } from '../tasks/task.ts';
import { waitUntil } from '../util/wait-until.ts';
import {
  currentJob,
  ownSnapshots,
  type SnapshotGuest,
  selectedBy,
  snapshotGuests,
  surplusSnapshots,
} from './jobs.ts';
import { tryReserved } from './reservation.ts';
import { lackOfSpace } from './space.ts';

/** Returns a name of at most 40 characters with the node's local time. */
function snapshotName({ id }: Section, time: Date): string {
  const local = new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString();
  return `auto-${id.slice(0, 19)}-${local.slice(0, 19).replace(/[-:]/g, '').replace('T', '-')}`;
}

/** Works in steps of one snapshot or removal. A user's request that arrives meanwhile goes before the next step. */
export class GuestRun {
  hasSnapshot = false;
  private readonly unremovable = new Set<string>();

  constructor(
    private readonly services: GuestServices,
    private readonly job: Section,
    readonly guest: Pick<SnapshotGuest, 'type' | 'vmid'>,
    private readonly task: TaskContext,
  ) {}

  /** Works until the guest is done, busy or on another node. Throws if the snapshot fails or has to be skipped. */
  async advance(): Promise<'done' | 'busy' | { readonly node: string }> {
    const { services, task } = this;
    for (let state = this.read(); state; state = this.read()) {
      task.signal.throwIfAborted();
      const { job, guest } = state;
      if (guest.node !== services.settings.node) return this.hasSnapshot ? 'done' : { node: guest.node };
      if (this.hasSnapshot && this.nextSurplus(job, guest) === undefined) return 'done';
      if (guest.file.properties.lock === 'suspended') {
        task.warn(msg`[snapshot.hibernated] guest ${guest.vmid} is skipped, because it is hibernated`);
        return 'done';
      }
      if (!(await tryReserved(services, guest, task, () => this.step()))) return 'busy';
    }
    task.log(msg`[snapshot.deselected] guest ${this.guest.vmid} is no longer part of the job`);
    return 'done';
  }

  /** The job and the guest may change, or be replaced, while the run waits. */
  private read(): { job: Section; guest: SnapshotGuest } | undefined {
    const job = currentJob(this.services.store, this.job);
    const [guest] = snapshotGuests(this.services.store, [this.guest.vmid]);
    return job && guest?.type === this.guest.type && selectedBy(job)(guest) ? { job, guest } : undefined;
  }

  private nextSurplus(job: Section, guest: SnapshotGuest): string | undefined {
    return surplusSnapshots(job, guest).find((name) => !this.unremovable.has(name));
  }

  private async step(): Promise<void> {
    const { storage, settings } = this.services;
    const state = this.read();
    if (state?.guest.node !== settings.node) return;
    const { job, guest } = state;
    // The rules count only snapshots that exist, so applying them first is safe, and may free the space that is needed.
    const surplus = this.nextSurplus(job, guest);
    if (surplus !== undefined) return this.remove(surplus);
    if (this.hasSnapshot) return;
    const reason = await lackOfSpace(guest, (name) => storage.usage(name));
    if (reason) throw new RyokanError('no-space', reason);
    await this.take(job, guest);
  }

  private async take(job: Section, { type, vmid, file }: SnapshotGuest): Promise<void> {
    const { services, task } = this;
    // Retention cannot order two snapshots from the same second.
    const times = ownSnapshots(job, file).map((name) => Number(file.snapshots[name]?.snaptime));
    const freeName = () => {
      const now = new Date();
      const name = snapshotName(job, now);
      return !(name in file.snapshots) && !times.includes(Math.floor(now.getTime() / 1000)) && name;
    };
    const name = await waitUntil(freeName, { intervalMs: 100, signal: task.signal });
    const mark = { job: job.id, uid: sectionValue(job, 'uid') ?? '' };
    task.log(msg`[snapshot.taking] guest ${vmid}: taking a snapshot`);
    await takeSnapshot(
      services,
      guestDrivers[type],
      vmid,
      { name, mark, isReserved: true, isUnattended: true },
      task,
    );
    this.hasSnapshot = true;
    task.recordResult?.('snapshot', vmid, 'succeeded');
  }

  private async remove(name: string): Promise<void> {
    const { services, task } = this;
    const { type, vmid } = this.guest;
    try {
      await removeSnapshot(
        services,
        guestDrivers[type],
        vmid,
        { name, force: false, isReserved: true },
        task,
      );
      task.log(msg`[snapshot.pruned] guest ${vmid}: removed snapshot '${name}'`);
    } catch (error) {
      task.signal.throwIfAborted();
      await task.rollBack();
      this.unremovable.add(name);
      task.warn(
        msg`[snapshot.notPruned] guest ${vmid}: failed to remove snapshot '${name}': ${textOf(error)}`,
      );
    }
  }
}
