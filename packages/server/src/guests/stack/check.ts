/** The default service check of a stack: Docker's own verdict on each of its containers. */
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import type { DefaultCheck, ProbeResult } from '../service-check/types.ts';
import { isStack } from './commands.ts';
import {
  DockerNotResponding,
  isUnproven,
  readStackState,
  type StackState,
  stackProblem,
} from './containers.ts';
import { stackLock } from './layout.ts';

export function probeResultOf(state: StackState, isBeingChanged: boolean): ProbeResult {
  const reason = stackProblem(state);
  if (reason) return { outcome: 'fail', reason };
  if (isBeingChanged && state.containers.length === 0)
    return { outcome: 'fail', reason: msg`[stack.nothingRuns] no service is running` };
  const unproven = state.containers.find(isUnproven);
  return unproven
    ? {
        outcome: 'pending',
        reason: msg`[stack.justStarted] the service '${unproven.name}' has only just started`,
      }
    : { outcome: 'pass' };
}

const check: DefaultCheck = {
  source: 'stack',
  // Docker runs the services' checks at their own intervals. This only collects the results.
  intervalSeconds: 60,
  startSeconds: 600,
  probe: {
    kind: 'custom',
    async run(services, vmid, signal) {
      try {
        const state = await readStackState({ services, vmid, signal });
        return probeResultOf(state, Boolean(services.locks.holder(stackLock(vmid))));
      } catch (error) {
        if (error instanceof DockerNotResponding) return { outcome: 'fail', reason: textOf(error) };
        throw error;
      }
    },
  },
};

export const stackCheck = (properties: ConfigProperties): DefaultCheck | undefined =>
  isStack(properties) ? check : undefined;
