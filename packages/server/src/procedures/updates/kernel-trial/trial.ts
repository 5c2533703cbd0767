/** Tells the user what the next boot does with a new kernel, and passes on her decision about it. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { KernelTrialState } from '@ryokan/api/methods/node/packages.ts';
import { type AnyText, joinTexts, msg, type Text } from '@ryokan/api/text.ts';
import { reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { type Finding, finding } from '../../../host/health-check.ts';
import { run } from '../../../host/process/exec.ts';
import { type Machine, thisMachine, unbootedKernel } from '../reboot.ts';
import {
  controlProgram,
  failedKernel,
  hasFailedTrial,
  isKernelOnTrial,
  readTrialRecords,
  type TrialRecords,
} from './state.ts';

export interface KernelTrial {
  readonly state: KernelTrialState;
  readonly notice: Text;
  /** The kernel has failed its trial, but GRUB may not skip it. */
  readonly mayBootFailed?: true;
}

/**
 * Returns undefined if there is no new kernel. With `isKernelExpected`, for a kernel among the pending updates, a machine
 * that cannot try it says so already.
 */
export function kernelTrial(machine = thisMachine(), isKernelExpected = false): KernelTrial | undefined {
  const records = readTrialRecords(machine.root);
  const { plan: { kernel = '', id, fallback = '' } = {}, state } = records;
  if (isKernelOnTrial(machine.root))
    return {
      state: 'running',
      notice: msg`[updates.trialRunning] Kernel ${machine.kernel} is on trial, and the node returns to kernel ${state.proven ?? fallback} unless its network works. Guests start after the trial`,
    };
  const obstacle = trialObstacle(machine, records);
  const unbooted = unbootedKernel(machine);
  if (obstacle && hasFailedTrial(records))
    return {
      state: 'unavailable',
      notice: msg`[updates.trialFailedMayBoot] Kernel ${kernel} has failed its trial, but the next reboot may start it, because ${obstacle}`,
      mayBootFailed: true,
    };
  if (obstacle) return unbooted || isKernelExpected ? unavailable(obstacle) : undefined;
  if (failedKernel(records))
    return {
      state: 'failed',
      notice: msg`[updates.trialFailed] Kernel ${kernel} has failed its trial, so the node uses kernel ${fallback}: ${failureReason(state)}`,
    };
  if (kernel !== fallback && state.accepted !== id)
    return {
      state: 'pending',
      notice: msg`[updates.trialPending] The next reboot starts kernel ${kernel} on trial. If the daemon or the network fails on it, the node returns to kernel ${fallback} by itself`,
    };
  if (kernel !== fallback && kernel !== state.proven)
    return kernel === machine.kernel
      ? undefined
      : {
          state: 'accepted',
          notice: msg`[updates.trialSkipped] Kernel ${kernel} has been accepted, so the next reboot starts it without a trial`,
        };
  return unbooted === machine.kernel
    ? unavailable(msg`[updates.trialReplaced] the update has overwritten the running kernel`)
    : undefined;
}

const unavailable = (reason: Text): KernelTrial => ({
  state: 'unavailable',
  notice: msg`[updates.trialUnavailable] The node cannot return to the old kernel by itself if the new one fails, because ${reason}. Make sure that you can reach its console`,
});

function trialObstacle({ root }: Machine, records: TrialRecords): Text | undefined {
  const { plan, state } = records;
  const read = (path: string) => readTextIfPresent(join(root, path)) ?? '';
  if (!existsSync(join(root, controlProgram)))
    return msg`[updates.trialNeedsPackage] Ryokan was not installed from its Debian package`;
  if (!existsSync(join(root, 'boot/grub/grub.cfg')) || !read('proc/cmdline').includes('BOOT_IMAGE='))
    return msg`[updates.trialNeedsGrub] the machine does not boot with GRUB`;
  if (!plan) return msg`[updates.trialNeedsMenu] 'update-grub' has not added the trial to GRUB's menu`;
  if (plan.problem === 'own-default' || /^next_entry=./m.test(read('boot/grub/grubenv')))
    return msg`[updates.trialOwnDefault] the settings of GRUB or 'grub-reboot' select the kernel`;
  // The kernel may have been proven since the menu was written. It is then the fallback of the next one.
  if (plan.problem === 'no-fallback' && state.proven !== plan.kernel)
    return msg`[updates.trialNoFallback] the kernel that last worked is no longer installed`;
  if (plan.problem === 'no-place' && !failedKernel(records))
    return msg`[updates.trialNoPlace] GRUB can write neither to an EFI system partition nor to /boot`;
  return undefined;
}

function failureReason({ reason, missing = '' }: TrialRecords['state']): AnyText {
  if (reason === 'boot') return msg`[updates.trialDidNotBoot] it did not boot`;
  if (reason === 'unwritable')
    return msg`[updates.trialUnwritable] GRUB could not record the trial on any disk, and did not start it`;
  if (reason !== 'unhealthy')
    return msg`[updates.trialInterrupted] the machine crashed or was restarted during the trial`;
  const describe = (item: string) => {
    if (item === 'daemon') return msg`[updates.trialNoDaemon] the daemon did not start`;
    if (item === 'gateway') return msg`[updates.trialNoGateway] the gateway did not respond`;
    const [, kind, name = ''] = /^(module|controller):(.+)/.exec(item) ?? [];
    if (kind === 'module') return msg`[updates.trialNoModule] the storage module ${name} could not be loaded`;
    if (kind === 'controller') return msg`[updates.trialNoDisks] the controller ${name} had no disks`;
    return msg`[updates.trialNoLink] ${item} had no link`;
  };
  return joinTexts(missing.trim().split(' ').map(describe), ', ');
}

export function trialFindings(trial: KernelTrial | undefined): Finding[] {
  if (trial?.mayBootFailed)
    return [
      finding('kernel-trial-failed', 'warning', trial.notice, {
        remedy: msg`[updates.trialRemoveRemedy] Before you reboot, remove that kernel, or make sure that GRUB selects another one`,
      }),
    ];
  if (trial?.state !== 'failed') return [];
  const remedy = msg`[updates.trialRemedy] Wait for a newer kernel, or remove the cause, run 'pvenode updates retry-kernel' and reboot. 'journalctl --boot -1' has the log of a kernel that got far enough to write one`;
  return [finding('kernel-trial-failed', 'warning', trial.notice, { remedy })];
}

/** Adds to the dry run of a reboot what happens to a new kernel. */
export function reportKernelChange(machine = thisMachine()): void {
  const trial = kernelTrial(machine);
  if (trial?.state === 'pending') skipInDryRun(String(trial.notice));
  if (trial?.state !== 'unavailable' && trial?.state !== 'accepted') return;
  const name = msg`[updates.runningKernel] the running kernel ${machine.kernel}`;
  reportConsequences([{ action: 'overwrite', kind: 'setting', id: 'kernel', name, detail: trial.notice }]);
}

const decidable = { retry: ['failed', 'accepted'], accept: ['pending', 'running', 'failed'] };

/** `retry` lets the next boot try the new kernel again, and `accept` makes it the default without a trial. */
export async function decideKernel(decision: 'retry' | 'accept', machine = thisMachine()): Promise<void> {
  const trial = kernelTrial(machine);
  if (!trial) throw new RyokanError('state', msg`[updates.noNewKernel] the node has no new kernel`);
  if (trial.state === (decision === 'retry' ? 'pending' : 'accepted')) return;
  if (!decidable[decision].includes(trial.state))
    throw new RyokanError('state', msg`[updates.trialUnchanged] nothing was changed. ${trial.notice}`);
  const effect = decision === 'retry' ? 'gets another trial' : 'becomes the default without a trial';
  if (skipInDryRun(`The new kernel ${effect}.`)) return;
  await run(join(machine.root, controlProgram), [decision]);
}
