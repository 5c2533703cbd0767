/** One run of a queue entry in a worker. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import type { BackupServices } from '../../backup/core/services.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { noteText } from '../conversion/notes.ts';
import { overridesOf } from '../conversion/overrides.ts';
import type { GuestControl } from './guest-control.ts';
import {
  assertDataComplete,
  assertNoBlocker,
  assertRisksAccepted,
  checkGuest,
  type PlanContext,
  sum,
} from './plan.ts';
import { type Entry, updateEntry } from './queue.ts';
import type { ImportSource, PowerState, SourceView, ViewRequest } from './source.ts';
import { type MappedVolume, type Translation, translate } from './translate.ts';

export interface JobEnvironment {
  readonly services: BackupServices;
  readonly task: TaskContext;
  readonly caller: Caller;
  readonly guests: GuestControl;
  connect<T>(source: string, signal: AbortSignal, work: (source: ImportSource) => Promise<T>): Promise<T>;
}

const progressIntervalMs = 1000;
const releaseTimeoutMs = 60_000;

/** Returns the number of bytes that the progress counts for a volume. */
const bytesToRead = ({ type }: Translation, { size, used }: MappedVolume): number =>
  type === 'lxc' ? (used ?? size) : size;
export const totalBytes = (guest: Translation): number =>
  sum(guest.volumes.map((volume) => bytesToRead(guest, volume)));

export class Job implements PlanContext {
  readonly services: BackupServices;
  readonly task: TaskContext;
  readonly caller: Caller;
  readonly targets: Entry['options'];
  readonly sourceId: string;
  readonly starts: boolean | undefined;
  private updates: Promise<unknown> = Promise.resolve();
  private progressDueMs = 0;

  constructor(
    readonly environment: JobEnvironment,
    readonly source: ImportSource,
    public entry: Entry,
  ) {
    this.services = environment.services;
    this.task = environment.task;
    this.caller = environment.caller;
    this.targets = entry.options;
    this.sourceId = entry.source;
    this.starts = entry.action === 'cutover' && entry.options.start;
  }

  private update(edit: (entry: Entry) => Partial<Entry>): Promise<void> {
    const done = this.updates.then(async () => {
      this.entry = await updateEntry(this.services, this.entry.id, edit);
    });
    this.updates = done.catch(() => {});
    return done;
  }

  /** Waits for the progress that is being stored in the background. */
  settled = (): Promise<unknown> => this.updates;

  save = (facts: Partial<Entry>): Promise<void> => this.update(() => facts);

  /** Begins a step. Throws if the user has paused or reverted the import, even if the abort is still on its way. */
  enter(step: Entry['step'], facts: Partial<Entry> = {}): Promise<void> {
    return this.update(({ state }) => {
      this.task.signal.throwIfAborted();
      if (state !== 'running')
        throw new RyokanError('state', msg`[assistant.interrupted] the import was interrupted`);
      return { ...facts, step };
    });
  }

  /** Keeps the step of a copy that has begun, so that a broken connection during the checks is retried as well. */
  enterCheck = (): Promise<void> => this.enter(this.entry.step === 'precopy' ? 'precopy' : 'check');

  /** Returns a callback for the position within a volume. It never makes the copy wait. */
  progressOf(guest: Translation, volume: MappedVolume): (offset: number) => void {
    const size = totalBytes(guest);
    const before = totalBytes({ ...guest, volumes: guest.volumes.slice(0, guest.volumes.indexOf(volume)) });
    return (offset) => {
      if (performance.now() < this.progressDueMs) return;
      this.progressDueMs = Infinity;
      const copied = before + Math.min(offset, bytesToRead(guest, volume));
      this.task.progress(copied / (size || 1), volume.key);
      const scheduleNext = () => {
        this.progressDueMs = performance.now() + progressIntervalMs;
      };
      this.save({ copied, size }).then(scheduleNext, scheduleNext);
    };
  }

  /** The user's confirmation counts only for a source that has no way to know. */
  async sourcePower(): Promise<PowerState> {
    const power = await this.source.powerState(this.entry.guest, this.entry.retirement);
    return power === 'unknown' && !this.source.control && this.targets['source-is-off'] ? 'off' : power;
  }

  async describe(): Promise<Translation> {
    const { copy } = overridesOf(this.targets, this.entry.guest);
    const guest = await translate(
      this.services,
      await this.source.describe(this.entry.guest, copy),
      this.targets,
    );
    // The source reuses the IDs of deleted guests, and its name may now point to another server.
    if (guest.type !== this.entry.type || guest.name !== this.entry.name)
      throw new RyokanError(
        'state',
        msg`[assistant.otherGuest] the guest '${this.entry.guest}' at the source is no longer '${this.entry.name}', so it is left alone. If you have renamed it, restore its name`,
      );
    return guest;
  }

  /** Repeats the checks of the plan, because the entry may have waited for a long time. */
  async check(): Promise<Translation> {
    const plan = await checkGuest(this, await this.describe(), this.entry.vmid);
    assertNoBlocker(plan);
    assertRisksAccepted(plan, this.targets);
    if (this.entry.action === 'cutover') assertDataComplete(plan, this.targets);
    return plan;
  }

  /** Omits the general warnings, because the inspection of the copy logs the facts. */
  logNotes({ notes }: Pick<Translation, 'notes'>): void {
    for (const note of notes.filter(({ guess }) => guess === undefined))
      (note.level === 'info' ? this.task.log : this.task.warn)(noteText(note));
  }

  private get viewName(): string {
    return `ryokan${this.entry.id}`;
  }

  /** Once the shutdown has begun, a refusal is only a warning, because it must not keep the guest off. */
  async releaseView(source = this.source): Promise<void> {
    if (!this.entry.hasView) return;
    try {
      await source.releaseView(this.entry.guest, this.viewName);
    } catch (error) {
      if (!this.entry.original || !(error instanceof RyokanError) || error.code !== 'failed') throw error;
      return this.task.warn(
        msg`[assistant.viewNotRemoved] The snapshot or mount '${this.viewName}' could not be removed at the source. If it is still there after the import, remove it yourself. Cause: ${textOf(error)}`,
      );
    }
    await this.save({ hasView: false });
  }

  /** The view's snapshots and mounts at the source stay until `releaseView` or the end of the run. */
  async openView(request: Omit<ViewRequest, 'name'>): Promise<SourceView> {
    await this.save({ hasView: true });
    return this.source.openView(this.entry.guest, { ...request, name: this.viewName });
  }

  async releaseAfterFailure(): Promise<void> {
    if (!this.entry.hasView) return;
    const { task, environment, entry } = this;
    try {
      if (!task.signal.aborted) return await this.releaseView();
      // The abort has also closed the connection.
      await environment.connect(entry.source, AbortSignal.timeout(releaseTimeoutMs), (source) =>
        this.releaseView(source),
      );
    } catch (error) {
      task.warn(
        msg`[assistant.viewKept] The source may keep the snapshot or mount '${this.viewName}' until the import is resumed or reverted: ${textOf(error)}`,
      );
    }
  }
}
