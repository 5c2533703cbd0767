/** Handlers for the SDN state of this node, and for the steps that another node coordinates. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { sdnDryRun } from '@ryokan/api/methods/sdn/apply.ts';
import { nodeSdnProbe, nodeSdnStep, nodeSdnTrial } from '@ryokan/api/methods/sdn/node-steps.ts';
import {
  nodeSdnIndex,
  nodeSdnVnetIndex,
  nodeSdnZoneBridges,
  nodeSdnZoneContent,
  nodeSdnZoneIndex,
  nodeSdnZones,
} from '@ryokan/api/methods/sdn/status.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { trialFolder } from '../../../network/host/trial/state.ts';
import { waitForChange } from '../../../network/host/trial/wait.ts';
import type { Services } from '../../../node/services.ts';
import { nodeZones, sdnAgent } from '../../../procedures/sdn/service.ts';
import type { HandlerTable } from '../../handler-table.ts';

const loadStatus = () => import('../../../procedures/sdn/status.ts');

export function sdnNodeHandlers(table: HandlerTable, services: Services): void {
  const vnetsOf = async (id: string) => {
    const found = (await nodeZones(services)).find(({ zone }) => zone === id);
    if (found) return found.vnets;
    throw new RyokanError('not-found', msg`[sdnNode.noZone] zone '${id}' does not exist on this node`);
  };
  table.on(nodeSdnIndex, () => ['fabrics', 'vnets', 'zones'].map((name) => ({ name })));
  table.on(nodeSdnZoneIndex, () => ['bridges', 'content', 'ip-vrf'].map((subdir) => ({ subdir })));
  table.on(nodeSdnVnetIndex, () => [{ subdir: 'mac-vrf' }]);
  table.on(nodeSdnZones, async (_params, call) =>
    (await nodeZones(services))
      .filter(({ zone }) => call.can(`/sdn/zones/${zone}`, ['SDN.Audit', 'SDN.Allocate'], true))
      .map(({ zone, status }) => ({ zone, status })),
  );
  table.on(nodeSdnZoneContent, async ({ zone }) =>
    (await vnetsOf(zone)).map(({ vnet, status, reason }) => ({
      vnet,
      status,
      ...(reason ? withTexts({ statusmsg: reason }) : {}),
    })),
  );
  table.on(nodeSdnZoneBridges, async ({ zone }) => {
    if (zone !== 'localnetwork') await vnetsOf(zone);
    return (await loadStatus()).zoneBridges(services, zone);
  });
  table.on(sdnDryRun, async () => (await loadStatus()).pendingDiffs(services));
  stepHandlers(table, services);
}

function stepHandlers(table: HandlerTable, services: Services): void {
  table.on(
    nodeSdnStep,
    async ({ step, run, 'running-config': config }) => {
      const { isChanged, warnings } = await (await sdnAgent(services)).step(step, run, config);
      return { changed: isChanged ? (1 as const) : (0 as const), ...withTexts({ warnings }) };
    },
    { plan: () => void skipInDryRun('runs one step of an SDN apply') },
  );
  table.on(nodeSdnTrial, async ({ run }) => {
    const { sdnTrialProgress } = await import('../../../procedures/sdn/node-change.ts');
    const hasLoaded = () => sdnTrialProgress(services, run).state !== 'loading';
    await waitForChange(trialFolder(services), hasLoaded, { intervalMs: 250, timeoutMs: 3000 });
    const { state, reason } = sdnTrialProgress(services, run);
    return { state, ...(reason ? withTexts({ reason }) : {}) };
  });
  table.on(nodeSdnProbe, async ({ run, step }) =>
    (await import('../../../procedures/sdn/probe.ts')).probeStep(services, run, step),
  );
}
