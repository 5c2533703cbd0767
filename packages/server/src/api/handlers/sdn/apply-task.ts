/** The tasks that apply the SDN configuration. */
import { sdnApply } from '@ryokan/api/methods/sdn/apply.ts';
import { sdnPrivateApply } from '@ryokan/api/methods/sdn/overview.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';

const load = () => import('../../../procedures/sdn/apply.ts');
const loadPrivate = () => import('./private-network.ts');

export function sdnTaskHandlers(table: HandlerTable, services: Services): void {
  table.onTask(sdnApply, {
    check: async (params, call) => {
      const { assertClientStaysConnected, assertSdnApplicable } = await load();
      assertClientStaysConnected(services, assertSdnApplicable(services, params['lock-token']), call.remote);
      const { submitApply } = await import('../../../network/sdn/config/change.ts');
      await submitApply(services.store, {
        author: call.user,
        lockToken: params['lock-token'],
        releaseLock: params['release-lock'],
      });
      return undefined;
    },
    plan: () => void skipInDryRun('applies the pending SDN configuration on all nodes'),
    run: async (_params, task) => (await load()).applySdn(services, task),
  });
  table.onTask(sdnPrivateApply, {
    check: async ({ vnet }, call) => void (await loadPrivate()).checkApply(services, call, vnet),
    plan: () => void skipInDryRun('applies the pending changes of the network on all nodes'),
    run: async ({ vnet }, task) => (await loadPrivate()).apply(services, task, vnet),
  });
}
