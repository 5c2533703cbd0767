/** Boots a temporary container. */

import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withTimeLimit } from '../../util/timeout.ts';
import { waitForScript } from '../core/check-script.ts';
import { confirmService } from '../core/confirm-service.ts';
import type { BackupServices } from '../core/services.ts';
import type { BootOptions, BootTester } from '../core/strategy.ts';
import { containerRestorer } from './restore-container.ts';

export const containerBootTester: BootTester = {
  canDetectBoot: () => true,
  // The option `memory` of a container is only a limit.
  reservedMemoryMib: () => 0,
  withVolumes: async (services, vmid, options, task, work) =>
    work(await containerRestorer.restoreVolumes(services, vmid, options, task)),
  boot,
};

/**
 * A script decides if there is one, and else the container's service check. Without either, it counts as booted if its
 * init is still running after a few seconds.
 */
async function boot(
  services: BackupServices,
  guest: LockedGuest,
  { script, timeout }: BootOptions,
  task: TaskContext,
): Promise<number> {
  const begin = performance.now();
  await guest.start();
  if (script !== undefined)
    await waitForScript(services, guest.vmid, script, withTimeLimit(task.signal, timeout * 1000), task);
  else if (!(await confirmService(services, guest.vmid, timeout, task)))
    await sleep(5000, undefined, { signal: task.signal });
  if (!guest.isRunning())
    throw new RyokanError(
      'failed',
      msg`[backup.containerEnded] the container has ended by itself after its start`,
    );
  return Math.round((performance.now() - begin) / 1000);
}
