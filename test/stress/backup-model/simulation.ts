/** Performs actions with injected faults, checks the node against the model after each, and keeps the history. */
import { Random } from '../fuzz/random.ts';
import type { Action } from './action.ts';
import type { Environment } from './environment.ts';
import { Model } from './model.ts';
import type { Outcome } from './node-client.ts';
import { BackupChecker } from './oracle/check-backups.ts';
import { checkDryRun, type DryRunReport } from './oracle/check-dry-run.ts';
import { GuestChecker } from './oracle/check-guests.ts';
import { checkTrash, type Inventory, inventoryOf, listTrash } from './oracle/check-trash.ts';
import { Volumes } from './oracle/volumes.ts';
import { Statistics } from './statistics.ts';

export class Simulation {
  faultProbability = 0.4;
  readonly model = new Model();
  readonly statistics = new Statistics();
  readonly history: string[] = [];
  readonly random: Random;
  readonly volumes: Volumes;
  readonly backupChecker: BackupChecker;
  private readonly guestChecker: GuestChecker;

  constructor(
    readonly environment: Environment,
    seed: number,
  ) {
    this.random = new Random(seed);
    this.volumes = new Volumes(environment.paths);
    this.guestChecker = new GuestChecker(this.model, environment.client, this.volumes);
    this.backupChecker = new BackupChecker(this.model, environment);
  }

  /** Returns whether the action reported success. Rejects if the node violates the model. */
  async perform(action: Action): Promise<boolean> {
    const { random, history } = this;
    const { client, injector } = this.environment;
    const line = history.push(`${history.length + 1}. ${action.kind}: ${action.description}`) - 1;
    const start = performance.now();
    const before = inventoryOf(this.model, this.volumes);
    const report = await this.dryRun(action);
    const kind =
      action.faults && random.chance(this.faultProbability) ? random.pick(action.faults) : undefined;
    const disarm = kind && (await injector.arm(kind, random));
    let outcome: Outcome;
    let place: string | undefined;
    try {
      outcome = await action.run();
    } finally {
      place = await disarm?.();
    }
    const injected = place === undefined ? undefined : kind;
    const fault = action.lacksSpace ? 'full storage' : injected;
    history[line] +=
      `${fault ? ` [${fault} ${place ?? 'throughout'}]` : ''} -> ${outcome.status.trim().slice(0, 300)}`;
    if (outcome.upid && outcome.status.startsWith('WARNINGS'))
      history[line] += ` (${(await client.taskLog(outcome.upid)).find((text) => text.includes('WARN'))})`;
    // Without a fault, a warning such as the one about privileged containers excuses nothing.
    const hasSucceeded = outcome.status === 'OK' || (!fault && outcome.status.startsWith('WARNINGS'));
    try {
      if (fault) await client.waitUntilIdle();
      else if (!hasSucceeded) throw new Error('the step failed although no fault was injected');
      if (!hasSucceeded) await action.retry?.();
      const problems = await this.check(action, before, report, hasSucceeded, fault !== undefined);
      if (problems.length > 0) throw new Error(problems.join('\n'));
    } catch (error) {
      const log = outcome.upid ? await client.taskLog(outcome.upid).catch(() => []) : [];
      history[line] += log.map((text) => `\n    ${text}`).join('');
      throw error;
    }
    this.statistics.record(action.kind, hasSucceeded, fault, performance.now() - start);
    return hasSucceeded;
  }

  private async dryRun({ request }: Action): Promise<DryRunReport | undefined> {
    if (!request) return undefined;
    const [verb, path, parameters] = request;
    return this.environment.client.call(verb, path, { ...parameters, 'dry-run': 1 });
  }

  private async check(
    action: Action,
    before: Inventory,
    report: DryRunReport | undefined,
    hasSucceeded: boolean,
    hadFault: boolean,
  ): Promise<string[]> {
    const { model, volumes } = this;
    const entries = await listTrash(this.environment.client);
    // An entry may leave the trash only once its content is back, even if the task fails afterward.
    const restored = action.trash?.restores;
    const tookEffect = hasSucceeded || (restored !== undefined && !entries.some(({ id }) => id === restored));
    const problems = [
      ...(await this.guestChecker.check(action.guest, tookEffect)),
      ...(await this.backupChecker.check(action.backups, hasSucceeded, hadFault)),
      ...checkTrash(
        model,
        action,
        before,
        { entries, volids: volumes.list(), holdersOf: (id) => volumes.holdersOf(id) },
        tookEffect,
      ),
    ];
    if (problems.length > 0 || !report) return problems;
    return checkDryRun(report, action, { before, after: inventoryOf(model, volumes) }, hadFault);
  }
}
