/** The default service check of a stack: Docker's own verdict on each of its containers. */
import { textOf } from '@ryokan/api/errors.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import type { DefaultCheck } from '../service-check/types.ts';
import { isStack } from './commands.ts';
import { DockerNotResponding, readStackState, stackProblem } from './containers.ts';

const check: DefaultCheck = {
  source: 'stack',
  // Docker runs the services' checks at their own intervals. This only collects the results.
  intervalSeconds: 60,
  startSeconds: 600,
  probe: {
    kind: 'custom',
    async run(services, vmid, signal) {
      try {
        const reason = stackProblem(await readStackState({ services, vmid, signal }));
        return reason ? { outcome: 'fail', reason } : { outcome: 'pass' };
      } catch (error) {
        if (error instanceof DockerNotResponding) return { outcome: 'fail', reason: textOf(error) };
        throw error;
      }
    },
  },
};

export const stackCheck = (properties: ConfigProperties): DefaultCheck | undefined =>
  isStack(properties) ? check : undefined;
