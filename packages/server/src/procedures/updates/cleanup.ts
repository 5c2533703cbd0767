/** Removes old kernels and downloaded packages on request. Every update leaves some of them behind. */
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import type { nodeAptCleanup, nodeAptCleanupPlan } from '@ryokan/api/methods/node/packages.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import { type Finding, finding } from '../../host/health-check.ts';
import { run } from '../../host/process/exec.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type AptServices, aptEnvironment, withAptLock } from './apt.ts';
import { type BootSpace, bootSpace, bootSpaceWarning, cleanupRemedy } from './boot-space.ts';
import { assertNotInstalling, runDetached } from './install.ts';
import { type Kernel, listKernels } from './kernels.ts';
import { thisMachine } from './reboot.ts';

type CleanupPlan = ResultOf<typeof nodeAptCleanupPlan>;

const adviceBytes = 2 * 1024 ** 3;

const removable = (kernels: readonly Kernel[]): Kernel[] => kernels.filter(({ keep }) => !keep);

export async function planCleanup(machine = thisMachine()): Promise<CleanupPlan> {
  const kernels = await listKernels(machine);
  const archives = join(machine.root, 'var/cache/apt/archives');
  const downloads = readDirOrEmpty(archives)
    .filter((name) => name.endsWith('.deb'))
    .reduce((sum, name) => sum + (statSync(join(archives, name), { throwIfNoEntry: false })?.size ?? 0), 0);
  const names = removable(kernels).flatMap(({ packages }) => packages);
  const space = bootSpace(machine.root);
  const digest = createHash('sha1').update(names.join()).digest('hex');
  return { kernels, downloads, digest, ...(space ? { 'boot-free': space.freeBytes } : {}) };
}

export function cleanupFindings(
  { kernels, downloads }: CleanupPlan,
  space: BootSpace | undefined,
): Finding[] {
  const old = removable(kernels);
  const warning = bootSpaceWarning(space);
  if (warning) {
    const remedy =
      old.length > 0
        ? cleanupRemedy
        : msg`[updates.bootRemedy] Delete other files in /boot, or enlarge it. 'pvenode updates cleanable' shows why each kernel is kept`;
    return [finding('boot-space', 'warning', warning, { remedy })];
  }
  const bytes = old.reduce((sum, { size }) => sum + size, downloads);
  if (bytes < adviceBytes) return [];
  const text = msg`[updates.cleanable] Old kernels and downloaded packages take ${readableSize(bytes)}`;
  return [finding('packages-cleanable', 'info', text, { remedy: cleanupRemedy })];
}

export function cleanUp(
  services: AptServices,
  { kernels = true, downloads = true, digest }: ParamsOf<typeof nodeAptCleanup>,
  task: TaskContext,
): Promise<void> {
  return withAptLock(services, task.signal, async () => {
    assertNotInstalling(services);
    const plan = await planCleanup();
    if (digest !== undefined && digest !== plan.digest)
      throw new RyokanError(
        'conflict',
        msg`[updates.kernelsChanged] the old kernels have changed since they were listed. Review them and try again`,
      );
    // The downloads go first, because dpkg needs free space to remove a package.
    if (downloads) {
      await run('apt-get', ['clean'], { env: aptEnvironment(services), signal: task.signal });
      task.log(
        msg`[updates.downloadsRemoved] Removed ${readableSize(plan.downloads)} of downloaded packages`,
      );
    }
    if (kernels) await removeKernels(services, removable(plan.kernels), task);
  });
}

async function removeKernels(services: AptServices, kernels: readonly Kernel[], task: TaskContext) {
  if (kernels.length === 0) task.log(msg`[updates.noOldKernels] There are no old kernels to remove`);
  for (const [index, { release, packages }] of kernels.toReversed().entries()) {
    task.signal.throwIfAborted();
    const step = msg`[updates.removingKernel] Removing kernel ${release}`;
    task.log(step);
    task.progress(index / kernels.length, step);
    // Unlike apt, dpkg touches no other package, and also works after an update has failed on a full /boot.
    if (!(await runDetached(services, ['dpkg', '--purge', ...packages], task)))
      throw new RyokanError(
        'failed',
        msg`[updates.kernelNotRemoved] dpkg failed to remove kernel ${release}. See the task log`,
      );
  }
}
