/** Checks a request for a backup, and reports the defaults that complete it. */
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { msg } from '@ryokan/api/text.ts';
import { withGuestJob } from '../../../backup/core/guest-job.ts';
import { assertFoldersExist, assertValidDestination, defaultOptions } from '../../../backup/core/options.ts';
import { planRun, type RunPlan } from '../../../backup/core/run-plan.ts';
import { assertBackupsCopyable } from '../../../backup/keep/copy-backups.ts';
import { approveBackupScript } from '../../../backup/take/hook-script.ts';
import { guestsToBackUp } from '../../../backup/take/selection.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { Services } from '../../../node/services.ts';
import { assertBelowProtectedBackupLimit } from '../../../storage/core/protection-limit.ts';
import type { Call } from '../../handler-table.ts';
import { authorizeBackup } from '../../policy/backup-access.ts';
import { authorizeBootTestsOfRun } from '../../policy/restore-access.ts';

export async function checkBackup(
  services: Services,
  params: ParamsOf<typeof backupRun>,
  call: Call,
): Promise<void> {
  const plan = planRun(withGuestJob(services, params, call.user));
  const { options, storage = defaultOptions.storage } = plan;
  authorizeBackup(call, params, storage);
  if (params.stdout && params.pipe === undefined)
    throw new ParameterError({
      stdout: msg`[backup.noStdout] option is only allowed on the command line interface`,
    });
  assertValidDestination(options);
  // A hook script may define, enable or mount the destination, so only the task can check it.
  if (options.script === undefined) await assertDestinationReady(services, plan);
  const guests = guestsToBackUp(services, params);
  if (params.pipe !== undefined && guests.length !== 1)
    throw new ParameterError({
      stdout: msg`[backup.stdoutOneGuest] select exactly one guest of this node`,
    });
  if (params['test-only'] || (params['boot-test'] ?? 'off') !== 'off')
    authorizeBootTestsOfRun(services, guests, call);
  // The task applies the limit too, but not the lower one for users who do not manage the storage.
  if (params.protected && !(call.isRoot && options.script !== undefined)) {
    const manages = call.can(`/storage/${storage}`, ['Datastore.Allocate']);
    await assertBelowProtectedBackupLimit(
      services.storage,
      storage,
      guests.map(({ vmid }) => vmid),
      manages,
    );
  }
  // An unavailable second storage must not cost a scheduled job its backups. The run reports it afterwards.
  if (params['copy-to'] !== undefined && params['job-id'] === undefined && options.script === undefined)
    await assertBackupsCopyable(services, { from: storage, to: params['copy-to'] });
  if (params.script !== undefined && !skipInDryRun(`approves the hook script '${params.script}'`))
    await approveBackupScript(services, params.script);
}

async function assertDestinationReady({ storage }: Services, plan: RunPlan): Promise<void> {
  plan.settings(storage);
  assertFoldersExist(plan.options);
  if (plan.storage !== undefined) await storage.driver(plan.storage);
}

/** Returns the options of a backup to `storage`, or to the default destination. */
export function effectiveDefaults(services: Services, storage: string | undefined, call: Call) {
  if (storage !== undefined)
    call.authorize(`/storage/${storage}`, ['Datastore.Audit', 'Datastore.AllocateSpace'], true);
  const plan = planRun(storage === undefined ? {} : { storage });
  const { fallbackRetention, 'exclude-path': patterns, ...options } = plan.options;
  const config =
    storage === undefined
      ? services.storage.configs().find((candidate) => candidate.storage === plan.storage)
      : services.storage.config(storage);
  const all = {
    ...defaultOptions,
    ...options,
    storage: plan.storage,
    'prune-backups': config?.properties['prune-backups'] ?? fallbackRetention,
    'exclude-path': patterns?.join(','),
  };
  const maySeeNode = call.can(`/nodes/${services.settings.node}`, ['Sys.Audit']);
  const hidden = maySeeNode ? [] : ['mailto', 'tmpdir', 'dumpdir', 'script'];
  return Object.fromEntries(
    Object.entries(all)
      .filter(([key, value]) => value !== undefined && !hidden.includes(key))
      .map(([key, value]) => [key, typeof value === 'boolean' ? Number(value) : value]),
  );
}
