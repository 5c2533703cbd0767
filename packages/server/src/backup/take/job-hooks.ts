/** The phases of the hook script that surround a whole run. */
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { backupFolder } from '../../storage/backup-folder.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { assertFoldersExist, type BackupSettings } from '../core/options.ts';
import type { RunPlan } from '../core/run-plan.ts';
import type { BackupServices } from '../core/services.ts';
import { type Hook, hookOf } from './hook.ts';

/**
 * Runs `work` between the job phases of the hook script. The destination is only checked after `job-init`, which may
 * prepare it. If that fails, no further phase runs, because `DUMPDIR` would be empty.
 */
export async function withJobHooks<T>(
  services: BackupServices,
  plan: RunPlan,
  task: TaskContext,
  work: (settings: BackupSettings, hook: Hook) => Promise<T>,
): Promise<T> {
  const { options, storage } = plan;
  const { script } = options;
  await hookOf(services, { script, storage, folder: options.dumpdir }, task)('job-init');
  const settings = plan.settings(services.storage);
  assertFoldersExist(options);
  task.log(
    msg(
      'backup.jobStarts',
    )`INFO: starting new backup job: storage ${settings.storage}, mode ${settings.mode}`,
  );
  const needsFolder = script !== undefined && storage !== undefined;
  const folder = needsFolder ? backupFolder(await services.storage.driver(storage)) : settings.dumpdir;
  const hook = hookOf(services, { script, storage, folder }, task);
  try {
    await hook('job-start');
    const result = await work(settings, hook);
    await hook('job-end');
    return result;
  } catch (error) {
    await hook('job-abort').catch((problem) => task.warn(textOf(problem)));
    throw error;
  }
}
