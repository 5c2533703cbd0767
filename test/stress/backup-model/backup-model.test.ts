/**
 * Runs random sequences of storage and backup operations on real VMs and containers while injecting faults. After
 * each step, an oracle that shares no code with the product reads every volume and every backup and compares them
 * with a model. "OK" must mean that the data is there, and a failed step must lose nothing. The dry run
 * of each request must name exactly what the request then deletes or moves to the trash, and whatever is restored
 * from the trash must have its former data and settings.
 *
 * The short form takes 45 s of random steps, and `./ryokan test exploration` runs six seeds of ten minutes. Set
 * RYOKAN_MODEL_SECONDS to set the duration and RYOKAN_SEED to repeat the same random decisions. A repeated run can
 * diverge where the effect of a fault depends on timing. RYOKAN_MODEL_FS selects the file system of the backup
 * storages: ext4, xfs or btrfs.
 *
 * @module-tag safety
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { findWeed } from '../../support/storage/object-store.ts';
import { type Environment, openEnvironment } from './environment.ts';
import { faultKinds } from './faults/injector.ts';
import { Simulation } from './simulation.ts';
import { pruneCopies } from './steps/back-up.ts';
import { backupJob } from './steps/backup-jobs.ts';
import { actionKinds, chooseStep } from './steps/choose.ts';
import { loseObjects, loseObjectsOfEachType } from './steps/loss.ts';
import { undoEachMistake } from './steps/mistakes.ts';
import { restart, restartWithEachWriter } from './steps/restart.ts';
import { snapshotJob } from './steps/snapshot-jobs.ts';
import { runOutOfSpace } from './steps/space.ts';
import { shareDatastores } from './steps/two-sites.ts';

/** The short run guards against regressions, so it always takes the same steps. Long runs explore. */
const seed = Number(process.env.RYOKAN_SEED ?? (process.env.RYOKAN_MODEL_SECONDS ? Date.now() % 1e6 : 20812));
const seconds = Number(process.env.RYOKAN_MODEL_SECONDS ?? 45);
const fileSystem = process.env.RYOKAN_MODEL_FS ?? 'ext4';
/** A run of this length must cover every kind of step and fault, and may take the extra time to do so. */
const longRunSeconds = 600;
const extraSeconds = seconds < longRunSeconds ? 0 : 300;

const weed = await findWeed();
const cleanups: (() => unknown)[] = [];
let environment: Environment;

beforeAll(async () => {
  if (weed) environment = await openEnvironment(weed, fileSystem, cleanups);
});
afterAll(async () => {
  const errors: unknown[] = [];
  for (const cleanup of cleanups.toReversed())
    await Promise.resolve()
      .then(cleanup)
      .catch((error: unknown) => errors.push(error));
  expect(errors).toEqual([]);
});

test.skipIf(!weed)(
  `loses no data in ${seconds} s of random operations and faults (seed ${seed})`,
  async () => {
    const simulation = new Simulation(environment, seed);
    const { history, statistics } = simulation;
    const end = performance.now() + seconds * 1000;
    const uncovered = () => [
      ...actionKinds.filter((kind) => !statistics.steps.get(kind)?.succeeded),
      ...faultKinds.filter((kind) => !statistics.faults.has(kind)),
    ];
    try {
      while (performance.now() < end + (uncovered().length > 0 ? extraSeconds * 1000 : 0)) {
        await chooseStep(simulation, performance.now() < end ? [] : uncovered())(simulation);
        // A restart takes several seconds, so the short run has only those below.
        if (process.env.RYOKAN_MODEL_SECONDS && simulation.random.chance(0.1)) await restart(simulation);
        if (process.env.RYOKAN_MODEL_SECONDS && simulation.random.chance(0.02))
          await runOutOfSpace(simulation);
        if (process.env.RYOKAN_MODEL_SECONDS && simulation.random.chance(0.06)) await loseObjects(simulation);
        if (process.env.RYOKAN_MODEL_SECONDS && simulation.random.chance(0.01))
          await shareDatastores(simulation);
      }
      await snapshotJob(simulation);
      simulation.faultProbability = 0;
      for (const type of ['qemu', 'lxc'] as const) await undoEachMistake(simulation, type);
      await backupJob(simulation);
      await pruneCopies(simulation);
      await runOutOfSpace(simulation);
      await restartWithEachWriter(simulation);
      await loseObjectsOfEachType(simulation);
      await shareDatastores(simulation);
    } catch (cause) {
      console.error(history.join('\n'));
      throw new Error(`RYOKAN_SEED=${seed} fails at step ${history.at(-1)}\n${String(cause)}`, { cause });
    } finally {
      console.log(`RYOKAN_SEED=${seed}: ${history.length} steps\n${statistics}`);
    }
    if (seconds >= longRunSeconds) expect(uncovered()).toEqual([]);
  },
  (seconds + extraSeconds + 420) * 1000,
);
