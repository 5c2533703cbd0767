/** Applies the pending host network config on trial, and coordinates the trial with HA and the firewall. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, joinSentences, msg, Text } from '@ryokan/api/text.ts';
import { withHaDisarmed } from '../ha/pause.ts';
import { applyFirewall } from '../network/firewall/guard.ts';
import { hostNetwork, problemsOf } from '../network/host/overview.ts';
import { isError } from '../network/host/problems.ts';
import { assertDraftApplicable, followTrial, startTrial } from '../network/host/trial/trial.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { Services } from './services.ts';

interface NetworkTrialRequest {
  readonly node: string;
  /** Code with which the change can be confirmed without a login. */
  readonly code: string | undefined;
  /** Time after which an unconfirmed change is reverted. */
  readonly seconds: number;
}

/** Throws if the pending config has errors or cannot be applied now. With `mayReload`, there need not be any. */
export async function assertNetworkApplicable(
  services: Services,
  node: string,
  options: { mayReload: boolean },
): Promise<void> {
  const network = await hostNetwork();
  assertDraftApplicable(services, options);
  const members = services.membership.members;
  const problems = await problemsOf(network, members?.nodes[node]?.address);
  const errors = problems.filter(isError);
  if (errors.length > 0)
    throw new RyokanError(
      'state',
      msg`[network.notApplicable] the pending network configuration has errors: ${joinSentences(errors.map(({ text }) => text))}`,
    );
}

export const otherMembers = ({ membership, settings }: Services, node = settings.node) =>
  Object.entries(membership.members?.nodes ?? {})
    .filter(([name]) => name !== node)
    .map(([, { address, port }]) => ({ kind: 'member' as const, host: address, port }));

/** Resolves once the change has been confirmed. Rejects if it was reverted. */
export async function applyNetworkOnTrial(
  services: Services,
  { node, code, seconds }: NetworkTrialRequest,
  task: TaskContext,
): Promise<void> {
  const members = otherMembers(services, node);
  const warn = (error: unknown) => task.warn(textOf(error));
  const loadRules = () => applyFirewall(services).catch(warn);
  const report = (line: AnyText) => {
    task.log(line);
    // Reload the firewall. It allows management access from the node's local networks, which may have
    // just changed.
    if (line instanceof Text && line.id === 'network.trialWaits') void loadRules();
  };
  const end = await withHaDisarmed(services, { signal: task.signal, onRearmFailure: warn }, async () => {
    // The trial runs independently of this task. If the task dies, the trial still ends at its timeout.
    await startTrial(services, { user: task.user, code, members, seconds });
    return followTrial(services, report, task.signal);
  });
  await loadRules();
  if (end?.phase !== 'kept')
    throw new RyokanError(
      'failed',
      msg`[network.reverted] the network change was reverted: ${end?.reason ?? ''}`,
    );
}
