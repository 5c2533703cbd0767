/** Handlers for rebooting and shutting down the host, and for the related HA operations. */
import { nodeLeaveHa, nodePower, nodeTestWatchdog } from '@ryokan/api/methods/node/node-power.ts';
import {
  assertMachineIdle,
  assertPowerControlAvailable,
  powerHost,
  resetByWatchdog,
} from '../../../node/power.ts';
import { assertNotInstalling } from '../../../node/updates/install.ts';
import { FinalRuns } from '../../../replication/final-run.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { replicationParts } from '../migration/replication.ts';

/** Maximum time in ms that a request waits for the node to leave HA. */
const haLeaveTimeoutMs = 10_000;

export function powerHandlers(table: HandlerTable, services: DaemonServices): void {
  const assertPowerSafe = () => {
    assertPowerControlAvailable(services);
    // A shutdown would kill dpkg, possibly between a new kernel and its initramfs.
    assertNotInstalling(services);
  };
  table.on(
    nodePower,
    async ({ command }) => {
      assertPowerSafe();
      await powerHost(services, command);
      return null;
    },
    { plan: assertPowerSafe },
  );
  const finalRuns = new FinalRuns(replicationParts(services));
  table.on(nodeLeaveHa, async ({ ending }) => {
    const hasLeft = await services.ha.leave(ending === 'none' ? undefined : ending, haLeaveTimeoutMs);
    const isDone = hasLeft && (ending === 'none' || (await finalRuns.finish(haLeaveTimeoutMs)));
    const done: 0 | 1 = isDone ? 1 : 0;
    return { done };
  });
  const assertResetSafe = () => {
    assertMachineIdle(services);
    assertNotInstalling(services);
  };
  table.on(
    nodeTestWatchdog,
    async () => {
      assertResetSafe();
      await resetByWatchdog(services);
      return null;
    },
    // A dry run does not select a watchdog, because doing so may load a kernel module.
    { plan: assertResetSafe },
  );
}
