/** The phases that surround a whole run. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { findUnmountedPoint } from '../../storage/core/activation/declared-mounts.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { assertFoldersExist, type BackupSettings } from '../core/options.ts';
import type { RunPlan } from '../core/run-plan.ts';
import type { BackupServices } from '../core/services.ts';
import { targetFolder } from '../core/target-folder.ts';
import type { Destination } from './destination/destination.ts';
import { destinationOf } from './destination/destinations.ts';
import { type Hook, hookOf } from './hook.ts';

export interface OpenRun {
  readonly settings: BackupSettings;
  readonly destination: Destination;
  readonly hook: Hook;
}

/**
 * Opens the destination, and runs `work` between the job phases of the hook script. The destination is only checked
 * after `job-init`, which may prepare it. If that fails, no further phase runs, because `DUMPDIR` would be empty.
 */
export async function withJobHooks(
  services: BackupServices,
  plan: RunPlan,
  task: TaskContext,
  work: (run: OpenRun) => Promise<void>,
): Promise<void> {
  const { options, storage } = plan;
  const { script } = options;
  await hookOf(services, { script, storage, folder: options.dumpdir }, task)('job-init');
  const settings = plan.settings(services.storage);
  assertFoldersExist(options);
  if (options.dumpdir !== undefined) await assertDiskMounted(options.dumpdir, services.paths.root);
  const destination = destinationOf(services, settings);
  task.log(
    msg`[backup.jobStarts] INFO: starting new backup job: storage ${destination.name}, mode ${settings.mode}`,
  );
  const folder =
    script === undefined ? undefined : await targetFolder(services.storage, settings.destination);
  const jobHook = hookOf(services, { script, storage, folder }, task);
  // A script may unmount the destination in any phase.
  const hook = hookOf(services, { script, storage, folder }, task, async (runScript) => {
    await destination.close?.();
    await runScript().finally(() => destination.open?.());
  });
  try {
    await jobHook('job-start');
    await destination.open?.();
    await work({ settings, destination, hook }).finally(() => destination.close?.());
    await jobHook('job-end');
  } catch (error) {
    await jobHook('job-abort').catch((problem) => task.warn(textOf(problem)));
    throw error;
  }
}

/** An unmounted disk leaves its mount point behind, where the archives would fill the system disk. */
async function assertDiskMounted(folder: string, dataFolder: string): Promise<void> {
  const point = await findUnmountedPoint(folder, dataFolder);
  if (point !== undefined)
    throw new RyokanError(
      'state',
      msg`[backup.dumpdirNotMounted] cannot back up to ${folder}: nothing is mounted at ${point}. Mount its disk there, or choose another folder`,
    );
}
