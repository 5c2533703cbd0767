/** Runs the data upgrades that are due, and retries those that failed or had no quorum. */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { readMembers } from '../cluster/members-document.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { every } from '../host/every.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import type { Services } from '../node/services.ts';
import { type StepRecord, saveRecord, withRepeats } from './record.ts';
import type { UpgradeStep } from './step.ts';

const pollMs = 5000;
const retryMs = 60_000;
/** A step that takes longer continues in the background, unless it is essential. */
const maxWaitMs = 15_000;

export class UpgradeRunner {
  #round: Promise<void> | undefined;
  #hasStarted = false;
  /** The steps that failed or asked to wait. `retryAt` is a value of `performance.now()`. */
  readonly #postponed = new Map<string, { readonly retryAt: number; readonly failure?: string }>();

  constructor(
    private readonly services: Services,
    private readonly steps: readonly UpgradeStep[],
    private record: StepRecord,
    private readonly hasQuorum: () => Promise<boolean>,
  ) {}

  /**
   * Runs the steps that need no other node, which on a standalone node are all. Rejects if an essential one fails.
   * Returns a function that stops the retries.
   */
  async start(): Promise<() => Promise<void>> {
    const { store, log } = this.services;
    const canWrite = readMembers(store) === undefined;
    await this.#noteConfigOrigin();
    const steps = this.#due().filter(({ changes }) => canWrite || changes === 'files');
    const essential = steps.findLastIndex(({ isEssential }) => isEssential) + 1;
    await this.#runAll(steps.slice(0, essential));
    this.#hasStarted = true;
    await bounded(this.#asRound(() => this.#runAll(steps.slice(essential))));
    return every('the data upgrade', pollMs, () => this.#runRound(), { log }).stop;
  }

  /** Runs the steps that are due, and waits a limited time for them. Never rejects. */
  runDue(): Promise<void> {
    return bounded(this.#runRound());
  }

  #runRound(): Promise<void> {
    return this.#asRound(async () => {
      await this.#noteConfigOrigin();
      const due = this.#due();
      const canWrite = due.some(({ changes }) => changes === 'documents') && (await this.#catchUp());
      await this.#runAll(due.filter(({ changes }) => canWrite || changes === 'files'));
    });
  }

  #asRound(work: () => Promise<void>): Promise<void> {
    this.#round ??= work()
      .catch((err: unknown) => this.services.log.error({ err }, 'the data upgrade failed'))
      .finally(() => {
        this.#round = undefined;
      });
    return this.#round;
  }

  #due(): UpgradeStep[] {
    const now = performance.now();
    return this.steps.filter(
      ({ name }) => this.record.steps[name] !== 'done' && (this.#postponed.get(name)?.retryAt ?? 0) <= now,
    );
  }

  /** Returns false without a quorum. */
  async #catchUp(): Promise<boolean> {
    if (!(await this.hasQuorum())) return false;
    return this.services.membership.catchUp().then(
      () => true,
      () => false,
    );
  }

  /** A join, or a restore of the whole cluster on any of its nodes, can bring old documents back. */
  async #noteConfigOrigin(): Promise<void> {
    const { store } = this.services;
    const nodes = Object.keys(readMembers(store)?.nodes ?? {}).sort();
    const configOrigin = [...nodes, store.get(catalog.restoreTime.path())?.text.trim()].join(' ');
    if (configOrigin === this.record.configOrigin) return;
    this.#postponed.clear();
    const isFirst = this.record.configOrigin === undefined;
    await this.#save({ ...(isFirst ? this.record : withRepeats(this.record)), configOrigin });
  }

  async #runAll(steps: readonly UpgradeStep[]): Promise<void> {
    const done: UpgradeStep[] = [];
    for (const step of steps) if (await this.#run(step)) done.push(step);
    if (done.length > 0) await this.#recordDone(done);
  }

  /** Returns whether the step is complete. */
  async #run(step: UpgradeStep): Promise<boolean> {
    const { name } = step;
    const postponed = this.#postponed.get(name);
    try {
      const context = { isUpgrade: this.#isUpgrade(step), isNewInstallation: this.#isNewInstallation(step) };
      if ((await step.run(this.services, context)) !== 'later') return true;
      this.#postponed.set(name, { retryAt: performance.now() + retryMs });
    } catch (error) {
      if (step.isEssential && !this.#hasStarted) throw error;
      const failure = messageOf(error);
      this.#postponed.set(name, { retryAt: performance.now() + retryMs, failure });
      if (failure === postponed?.failure) return false;
      // A lost quorum and a full disk have their own health findings.
      if (error instanceof RyokanError && ['unavailable', 'no-space'].includes(error.code))
        this.services.log.warn({ err: error, step: name }, 'a data upgrade has to wait');
      else recordUnexpected(error, `the data upgrade '${name}'`);
    }
    return false;
  }

  /** The config has its own record, because it is shared between nodes and can be replaced by an older one. */
  #isUpgrade({ name, changes }: UpgradeStep): boolean {
    if (this.record.steps[name] === 'new') return false;
    if (changes === 'files') return this.record.steps[name] === undefined;
    return !catalog.upgradeSteps.read(this.services.store)?.includes(name);
  }

  /** The node's own record stays `new` if a full disk has prevented its update. */
  #isNewInstallation({ name }: UpgradeStep): boolean {
    return (
      this.record.steps[name] === 'new' && !catalog.upgradeSteps.read(this.services.store)?.includes(name)
    );
  }

  async #recordDone(done: readonly UpgradeStep[]): Promise<void> {
    const { store, log } = this.services;
    const shared = done.filter(({ changes }) => changes === 'documents').map(({ name }) => name);
    try {
      const add = (names: readonly string[] = []) => [...new Set([...names, ...shared])];
      if (shared.length > 0) await catalog.upgradeSteps.update(store, [], add, { author: 'upgrade' });
    } catch (err) {
      log.warn({ err }, 'the data upgrades could not be recorded in the configuration');
      for (const { name } of done) this.#postponed.set(name, { retryAt: performance.now() + retryMs });
      return;
    }
    const steps = { ...this.record.steps };
    for (const { name } of done) steps[name] = 'done';
    await this.#save({ ...this.record, steps });
  }

  #save(record: StepRecord): Promise<void> {
    this.record = record;
    return saveRecord(this.services.paths, record, this.services.log);
  }
}

const bounded = (round: Promise<void>): Promise<void> =>
  Promise.race([round, sleep(maxWaitMs, undefined, { ref: false })]);
