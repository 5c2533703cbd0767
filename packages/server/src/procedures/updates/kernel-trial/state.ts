/** Reads the state of the trial boot of a new kernel. Only the scripts of packaging/kernel-trial write it. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { packageFolder } from '../../../host/install-layout.ts';

export const controlProgram = join(packageFolder, 'kernel-trial/control');

type Fields<Key extends string> = Readonly<Partial<Record<Key, string>>>;

export interface TrialRecords {
  /** What grub.cfg does. Undefined if it was written without the trial. */
  readonly plan: Fields<'kernel' | 'id' | 'fallback' | 'problem'> | undefined;
  /** packaging/kernel-trial/state.sh describes the keys. */
  readonly state: Fields<'proven' | 'accepted' | 'failed' | 'reason' | 'missing'>;
}

const fieldsOf = (items: readonly string[]): Fields<string> =>
  Object.fromEntries(items.map((item) => /^(\w+)=(.+)/.exec(item)?.slice(1) ?? []).filter(([key]) => key));

export function readTrialRecords(root: string): TrialRecords {
  const read = (name: string) => readTextIfPresent(join(root, 'boot/grub', name)) ?? '';
  const plan = /^# ryokan-kernel-trial: (.*)/m.exec(read('grub.cfg'))?.[1];
  return {
    plan: plan === undefined ? undefined : fieldsOf(plan.split(' ')),
    state: fieldsOf(read('ryokan-kernel.env').split('\n')),
  };
}

/** While this is true, the machine may reboot at any time. */
export const isKernelOnTrial = (root = '/'): boolean =>
  existsSync(join(root, 'run/ryokan-kernel-trial/running'));

/** Returns why the node starts no guest by itself yet. */
export const kernelTrialHold = (root = '/'): Text | undefined =>
  isKernelOnTrial(root) ? msg`[updates.trialHold] the node's new kernel is still on trial` : undefined;

export const hasFailedTrial = ({ plan, state }: TrialRecords): boolean =>
  plan?.id !== undefined && state.failed === plan.id && plan.kernel !== plan.fallback;

/** Returns the release that GRUB skips, because it has failed its trial. */
export const failedKernel = (records: TrialRecords): string | undefined =>
  hasFailedTrial(records) && [undefined, 'no-place'].includes(records.plan?.problem)
    ? records.plan?.kernel
    : undefined;
