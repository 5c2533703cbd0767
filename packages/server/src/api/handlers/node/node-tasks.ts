/** Node-wide tasks. The query handlers are in nodes.ts, which only the daemon loads. */

import { availableParallelism } from 'node:os';
import { ParameterError } from '@ryokan/api/errors.ts';
import { nodeNetworkApply, nodeNetworkPin } from '@ryokan/api/methods/network/node-network-trial.ts';
import {
  nodeNatBridge,
  nodeNatBridgeRemove,
  nodeRecoverGuests,
  nodeStartall,
  nodeStopall,
} from '@ryokan/api/methods/node/nodes.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import { startInOrder, stopInOrder } from '../../../guests/startup-order.ts';
import { detectShutdown, guestsKeptRunning } from '../../../ha/kept-running.ts';
import { assertRecoverable, recoverGuests } from '../../../ha/manual-recovery.ts';
import { pinNames } from '../../../network/host/pinned-names.ts';
import { trialSeconds } from '../../../network/host/trial/state.ts';
import {
  createNatBridge,
  removeNatBridge,
  requireNatBridge,
  validateNatBridgeRequest,
  withNatLock,
} from '../../../network/nat-bridge.ts';
import { applyNetworkOnTrial, assertNetworkApplicable } from '../../../node/network-change.ts';
import type { Services } from '../../../node/services.ts';
import { bridgeDependents } from '../../consequences/dependents.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { authorizeGuests } from '../../policy/guest-list.ts';

const vmids = (text: string | undefined): Set<number> | undefined =>
  text === undefined ? undefined : new Set(splitList(text).map(Number));

export function nodeTaskHandlers(table: HandlerTable, services: Services): void {
  table.onTask(nodeStartall, {
    check: (params, call) => authorizeGuests(call, vmids(params.vms), 'VM.PowerMgmt'),
    run: (params, task) => {
      const hasShutdownBegun = detectShutdown(services.paths);
      const force = params.force === true;
      // A start spends about half of its time waiting for the kernel and for other programs.
      const maxAtOnce = params['max-workers'] ?? Math.min(8, 2 * availableParallelism());
      return startInOrder(services, { only: vmids(params.vms), force, maxAtOnce, hasShutdownBegun }, task);
    },
  });
  table.onTask(nodeStopall, {
    check: (params, call) => authorizeGuests(call, vmids(params.vms), 'VM.PowerMgmt'),
    run: (params, task) => {
      const { timeout = 180, 'force-stop': forceStop = true, 'at-once': isAtOnce = false } = params;
      const keptByHa = guestsKeptRunning(services);
      const limits = { timeout, forceStop, isAtOnce, maxAtOnce: params['max-workers'] };
      return stopInOrder(services, { only: vmids(params.vms), keptByHa, ...limits }, task);
    },
  });
  table.onTask(nodeRecoverGuests, {
    async check({ source, vms, 'powered-off': isOff, 'address-reused': isAddressReused }) {
      if (!isOff)
        throw new ParameterError({
          'powered-off': msg`[cluster.recoverUnconfirmed] make sure that node '${source}' is powered off, then confirm it with this option`,
        });
      await assertRecoverable(services, { source, only: vmids(vms), isAddressReused });
    },
    async run({ source, vms, start, 'address-reused': isAddressReused }, task) {
      const recovery = { source, only: vmids(vms), isAddressReused };
      const only = new Set(await recoverGuests(services, recovery, task.user, task));
      if (start && only.size > 0) await startInOrder(services, { only, force: false }, task);
    },
  });
  table.onTask(nodeNetworkApply, {
    // Terraform applies once per interface, and the first call may already have applied all of them.
    check: ({ node, 'confirmation-code': code }, { remote }) =>
      assertNetworkApplicable(services, node, { mayReload: code === undefined && remote !== 'local' }),
    plan: () => void skipInDryRun('loads the pending network configuration on trial'),
    run: ({ node, 'confirmation-code': code, 'revert-after': seconds = trialSeconds }, task) =>
      applyNetworkOnTrial(services, { node, code, seconds }, task),
  });
  table.onTask(nodeNetworkPin, {
    plan: () => void skipInDryRun('ties the names of the network interfaces to their MAC addresses'),
    async run(_params, task) {
      const names = await pinNames({ alwaysRebuild: true });
      task.log(
        names.length === 0
          ? msg`[network.alreadyPinned] The names of all physical network interfaces are pinned already.`
          : msg`[network.pinned] Pinned to their MAC addresses: ${names.join(', ')}`,
      );
    },
  });
  table.onTask(nodeNatBridge, {
    plan({ iface: name = 'vmbr0', cidr }) {
      const request = { name, ...(cidr === undefined ? {} : { cidr }) };
      const text = `creates the bridge ${name} with DHCP and NAT`;
      if (!validateNatBridgeRequest(services, request)) skipInDryRun(text);
    },
    async run({ iface = 'vmbr0', cidr }, task) {
      const request = { name: iface, ...(cidr === undefined ? {} : { cidr }) };
      await withNatLock(services, () => createNatBridge(services, request, task));
    },
  });
  table.onTask(nodeNatBridgeRemove, {
    plan({ iface }) {
      const bridge = requireNatBridge(services, iface);
      if (!bridge) return;
      skipInDryRun(`removes the bridge ${bridge.name}; guests on it lose their network connection`);
      reportConsequences(bridgeDependents(services.store, bridge.name, services.settings.node));
    },
    run: ({ iface }, task) => withNatLock(services, () => removeNatBridge(services, iface, task)),
  });
}
