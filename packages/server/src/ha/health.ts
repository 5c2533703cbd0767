/** Health check that reports why this node cannot run HA guests. */
import { msg } from '@ryokan/api/text.ts';
import { finding, type HealthCheck } from '../host/health-check.ts';
import type { HighAvailability } from './service.ts';

export const haProtectionCheck = ({ env }: HighAvailability): HealthCheck => ({
  id: 'ha-protection',
  run() {
    const { blockingReason } = env.protection;
    if (blockingReason === undefined) return [];
    return [finding('ha', 'warning', msg('node.noHa')`HA guests cannot run on this node: ${blockingReason}`)];
  },
});
