/** Handlers for rebooting and shutting down the host, and for the related HA operations. */
import {
  nodeLeaveHa,
  nodePower,
  nodeQuorumImpact,
  nodeTestWatchdog,
} from '@ryokan/api/methods/node/node-power.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { authorizeOverride } from '../../../ceph/safety/ask.ts';
import { announceShutdown, assertNodeSpare, rebootIfSpare } from '../../../ceph/safety/node-downtime.ts';
import { runningVmids } from '../../../guests/running.ts';
import { isMaintenanceRequested } from '../../../ha/documents.ts';
import { assertHaNodeExists } from '../../../ha/validation.ts';
import {
  assertMachineIdle,
  assertPowerControlAvailable,
  powerHost,
  quorumWarning,
  resetByWatchdog,
} from '../../../node/power.ts';
import { witnessOf } from '../../../node/witness-status.ts';
import { assertNotInstalling } from '../../../procedures/updates/install.ts';
import { reportKernelChange } from '../../../procedures/updates/kernel-trial/trial.ts';
import { FinalRuns } from '../../../replication/final-run.ts';
import { resumeCephFs, suspendCephFs } from '../../../storage/core/activation/unused-mounts.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { replicationParts } from '../migration/replication.ts';

/** Maximum time in ms that a request waits for the node to leave HA. */
const haLeaveTimeoutMs = 10_000;
/** Suffices to mark the replicas as outdated, with which the final replication begins. */
const markReplicasTimeoutMs = 1000;
const unmountTimeoutMs = 8000;
/** A forwarded request must be answered within 30 s. */
const voteTimeoutMs = 25_000;

export function powerHandlers(table: HandlerTable, services: DaemonServices): void {
  const assertPowerSafe = () => {
    assertPowerControlAvailable(services);
    // A shutdown would kill dpkg, possibly between a new kernel and its initramfs.
    assertNotInstalling(services);
  };
  table.on(
    nodePower,
    async ({ command, override }, { user, signal }) => {
      const power = async () => {
        assertPowerSafe();
        await powerHost(services, command);
      };
      // Ceph never blocks a shutdown, because the power may be about to fail.
      await (command === 'reboot' ? rebootIfSpare(services, { user, signal, override }, power) : power());
      return null;
    },
    {
      async plan({ command, override }, { user }) {
        authorizeOverride(user, override);
        if (command === 'reboot') await assertNodeSpare(services, override);
        assertPowerSafe();
        if (command === 'reboot') reportKernelChange();
      },
    },
  );
  table.on(nodeQuorumImpact, async ({ node, reset }) => {
    assertHaNodeExists(services, node);
    const { members } = services.membership;
    if (!members) return {};
    const witness = await witnessOf(members);
    const isOnline = (name: string) =>
      name === witness?.name
        ? witness.online === 1
        : name === services.settings.node || services.peers.isOnline(name);
    return withTexts({ warning: quorumWarning(members, node, reset ? 'reset' : 'shutdown', isOnline) });
  });
  const finalRuns = new FinalRuns(replicationParts(services));
  let isClusterShutdown = false;
  table.on(nodeLeaveHa, async ({ ending }) => {
    if (ending === 'cluster' || ending === 'none') isClusterShutdown = ending === 'cluster';
    const handover = services.membership.votes.announceShutdown(ending, voteTimeoutMs);
    // `leave` comes first, because it marks the node as shutting down, which keeps Ceph's hold in place.
    const [hasLeft] = await Promise.all([
      services.ha.leave(ending === 'none' ? undefined : ending, haLeaveTimeoutMs),
      announceShutdown(services, ending, () =>
        isMaintenanceRequested(services.store, services.settings.node),
      ),
    ]);
    const { store, paths, log, settings } = services;
    const host = { store, paths, log, node: settings.node };
    if (ending === 'none') resumeCephFs(host);
    // systemd would unmount CephFS too late, when the nodes that are already off have cost Ceph its quorum.
    if (ending === 'cluster' && hasLeft && runningVmids(paths).length === 0)
      await suspendCephFs(host, unmountTimeoutMs);
    // When a cluster shutdown powers off the machine, its timeout has passed and the targets are going down.
    const isOverdue = isClusterShutdown && ending !== 'cluster';
    const replicate = async () =>
      (await finalRuns.finish(isOverdue ? markReplicasTimeoutMs : haLeaveTimeoutMs)) || isOverdue;
    const isDone = hasLeft && (ending === 'none' || (await replicate()));
    const done: 0 | 1 = (await handover) && isDone ? 1 : 0;
    return { done };
  });
  const assertResetSafe = () => {
    assertMachineIdle(services);
    assertNotInstalling(services);
  };
  table.on(
    nodeTestWatchdog,
    async ({ override }, { user, signal }) => {
      assertResetSafe();
      await rebootIfSpare(services, { user, signal, override }, () => resetByWatchdog(services));
      return null;
    },
    {
      // A dry run does not select a watchdog, because doing so may load a kernel module.
      async plan({ override }, { user }) {
        authorizeOverride(user, override);
        await assertNodeSpare(services, override);
        assertResetSafe();
      },
    },
  );
}
