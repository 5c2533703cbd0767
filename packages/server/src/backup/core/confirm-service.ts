/** Applies the service check of a guest to its temporary copy. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { verdictText, waitForService } from '../../guests/service-check/wait.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { BackupServices } from './services.ts';

/** Rejects if the service is unhealthy. Returns false if the guest has no check, or if it cannot be run. */
export async function confirmService(
  services: BackupServices,
  vmid: number,
  timeoutSeconds: number,
  task: TaskContext,
): Promise<boolean> {
  const waiter = { signal: task.signal, log: task.log.bind(task) };
  const verdict = await waitForService(services, vmid, waiter, {
    timeoutSeconds: Math.max(1, Math.ceil(timeoutSeconds)),
  });
  if (verdict?.state === 'unhealthy')
    throw new RyokanError(
      'failed',
      msg`[check.bootedUnhealthy] the guest has booted, but ${verdictText(verdict)}. The copy has no access to your network, which its check may need`,
    );
  if (verdict?.state === 'healthy') task.log(msg`[check.passed] the service check has passed`);
  else if (verdict) task.warn(verdictText(verdict));
  return verdict?.state === 'healthy';
}
