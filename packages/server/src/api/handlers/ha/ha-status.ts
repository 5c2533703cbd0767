/** Handlers for the HA status, cluster-wide HA commands and forecasts. */

import type { ResultOf } from '@ryokan/api/method.ts';
import {
  haArm,
  haBalance,
  haDisarm,
  haFence,
  haMaintenance,
  haManagerStatus,
  haRecoverNow,
  haStatus,
  haStatusIndex,
  haWhatIf,
  nodeMaintenance,
} from '@ryokan/api/methods/ha/ha-status.ts';
import { haFreezeOf } from '@ryokan/api/schema/resource.ts';
import { capitalized, msg, textIn, withTexts } from '@ryokan/api/text.ts';
import { missingWitnessAdvice } from '../../../ha/advice.ts';
import { agentsOf, currentHaState } from '../../../ha/cluster-state.ts';
import { vmidOf } from '../../../ha/configuration.ts';
import { queueCommands } from '../../../ha/documents.ts';
import { FailoverOutlook } from '../../../ha/failover-outlook.ts';
import { forecast, outageLimitSeconds } from '../../../ha/forecast.ts';
import { disarmForUser } from '../../../ha/pause.ts';
import { balancePlan } from '../../../ha/placement/balance-plan.ts';
import { assertArmed, assertMaintenancePossible } from '../../../ha/request-checks.ts';
import { fenceNode } from '../../../ha/resignation/fence-node.ts';
import { resignationWarning } from '../../../ha/resignation/texts.ts';
import { shownState } from '../../../ha/shown-state.ts';
import { acceptSingleLink } from '../../../ha/single-link.ts';
import { fencePendingCode, type ManagerStatus } from '../../../ha/status.ts';
import { assertHaNodeExists } from '../../../ha/validation.ts';
import { haStateForFailure } from '../../../node/witness-status.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';

type StatusRow = ResultOf<typeof haStatus>[number];

/** Age in seconds after which a periodically refreshed status is considered stale. */
const staleAfterSeconds = 60;

export function haStatusHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, ha } = services;
  table.on(haStatusIndex, () => childrenOf(haStatusIndex, 'name'));
  table.on(haStatus, () => statusRows(services));
  table.on(haManagerStatus, () => ({
    manager_status: ha.env.managerStatus()?.value ?? {},
    quorum: { node: ha.env.node, quorate: ha.env.hasQuorum() ? 1 : 0 },
    lrm_status: agentsOf(services),
  }));
  table.on(haArm, async ({ 'accept-single-link': accepts }, call) => {
    if (accepts) await acceptSingleLink(store, call.user);
    await queueCommands(store, [{ kind: 'arm' }], call.user);
    return null;
  });
  table.on(haDisarm, async ({ 'resource-mode': mode }, call) => {
    await disarmForUser(store, { kind: 'disarm', mode }, call.user);
    return null;
  });
  table.on(haRecoverNow, async (_params, call) => {
    await queueCommands(store, [{ kind: 'recover-now' }], call.user);
    return null;
  });
  table.on(haFence, async ({ node }) => {
    assertHaNodeExists(services, node);
    await fenceNode(services, node);
    return null;
  });
  table.on(haMaintenance, async ({ mode, node }, call) => {
    const on = mode === 'enable';
    assertHaNodeExists(services, node);
    // The node may be offline. Maintenance mode then keeps guests from moving to it when it returns.
    if (on) assertArmed(services, node);
    await queueCommands(store, [{ kind: 'maintenance', node, on }], call.user);
    return null;
  });
  table.on(nodeMaintenance, async ({ node, 'maintenance-mode': mode }, call) => {
    const on = mode === 'enable';
    assertMaintenancePossible(services, node, on);
    await queueCommands(store, [{ kind: 'maintenance', node, on }], call.user);
    return null;
  });
  forecastHandlers(table, services);
}

function forecastHandlers(table: HandlerTable, services: DaemonServices): void {
  const { guests, ha } = services;
  const guestOf = (sid: string) => {
    const vmid = vmidOf(sid);
    const name = guests.get(vmid)?.name;
    const type = sid.startsWith('ct:') ? ('lxc' as const) : ('qemu' as const);
    return { vmid, type, ...(name === undefined ? {} : { name }) };
  };
  table.on(haWhatIf, async ({ node }) => {
    assertHaNodeExists(services, node);
    const present = await haStateForFailure(services);
    const result = await forecast(present, node);
    return {
      node,
      quorate: result.quorate ? (1 as const) : (0 as const),
      guests: result.guests.map(({ sid, reason, ...rest }) => ({
        ...guestOf(sid),
        ...rest,
        'outage-limit': outageLimitSeconds(present, sid),
        ...withTexts({ reason }),
      })),
      nodes: [...result.memory].map(([name, memory]) => ({ node: name, memory })),
    };
  });
  table.on(haBalance, () => {
    const { imbalance, moves } = balancePlan(currentHaState(services));
    const managed = ha.env.configuration().services;
    return {
      imbalance,
      moves: moves.map(({ sid, from, to, imbalance: after }) => ({
        ...guestOf(sid),
        node: from,
        target: to,
        imbalance: after,
        managed: managed.has(sid) ? (1 as const) : (0 as const),
      })),
    };
  });
}

async function statusRows(services: DaemonServices): Promise<StatusRow[]> {
  const outlook = new FailoverOutlook(await haStateForFailure(services));
  const { env } = services.ha;
  const manager = env.managerStatus()?.value;
  const hasQuorum = env.hasQuorum();
  const quorum: StatusRow = {
    id: 'quorum',
    type: 'quorum',
    node: env.node,
    status: hasQuorum ? 'OK' : 'No quorum on node!',
    quorate: hasQuorum ? 1 : 0,
    ...withTexts({
      advice:
        env.configuration().services.size > 0 ? missingWitnessAdvice(services.membership.members) : undefined,
    }),
  };
  if (!manager) return [quorum, ...serviceRows(services, undefined, outlook)];
  return [
    quorum,
    masterRow(services, manager),
    fencingRow(services, manager),
    ...agentRows(services, manager),
    ...serviceRows(services, manager, outlook),
  ];
}

/** Returns whether the node still refreshes its HA status. The timestamp is from that node's clock. */
function isReporting({ env }: DaemonServices['ha'], node: string, timestamp: number): boolean {
  // Without quorum, this node cannot observe the others.
  if (!env.hasQuorum()) return env.date() - timestamp < staleAfterSeconds;
  return env.nodes().some(({ name, online, isAgentDown }) => name === node && online && !isAgentDown);
}

function masterRow({ ha }: DaemonServices, { master_node: node, timestamp }: ManagerStatus): StatusRow {
  const isActive = isReporting(ha, node, timestamp);
  return {
    id: 'master',
    type: 'master',
    node,
    timestamp,
    status: `${node} (${isActive ? 'active' : 'old timestamp - dead?'}, ${timeText(timestamp)})`,
  };
}

function fencingRow(
  { ha }: DaemonServices,
  { disarm, service_status, master_node: node }: ManagerStatus,
): StatusRow {
  const isInUse = Object.values(service_status).some(({ state }) => state !== 'stopped');
  const state = disarm?.state ?? (isInUse ? 'armed' : 'standby');
  return {
    id: 'fencing',
    type: 'fencing',
    node: node || ha.env.node,
    status: state,
    'armed-state': state,
    ...(disarm ? { resource_mode: disarm.mode } : {}),
  };
}

function agentRows({ ha }: DaemonServices, { node_status }: ManagerStatus): StatusRow[] {
  const { env } = ha;
  return env.nodes().map(({ name }): StatusRow => {
    const agent = env.agentStatus(name);
    const isAlive = agent !== undefined && isReporting(ha, name, agent.timestamp);
    const modes = {
      active: 'active',
      restart: 'restarting',
      shutdown: 'shutting down',
      maintenance: 'maintenance mode',
    };
    const state =
      agent?.state === 'active' || agent?.mode !== 'active' ? modes[agent?.mode ?? 'active'] : 'idle';
    const word =
      agent === undefined ? 'unable to read lrm status' : isAlive ? state : 'old timestamp - dead?';
    const resignation = env.resignationOf(name);
    return {
      id: `lrm:${name}`,
      type: 'lrm',
      node: name,
      // Without quorum, the manager's status is only the last one that this node has received.
      state: (env.hasQuorum() ? node_status[name] : undefined) ?? 'unknown',
      status: agent ? `${name} (${word}, ${timeText(agent.timestamp)})` : `${name} (${word})`,
      ...(agent ? { timestamp: agent.timestamp } : {}),
      ...withTexts({ advice: resignation && resignationWarning(name, resignation) }),
    };
  });
}

function serviceRows(
  services: DaemonServices,
  manager: ManagerStatus | undefined,
  outlook: FailoverOutlook,
): StatusRow[] {
  const { ha } = services;
  const present = currentHaState(services);
  const migrationOutlook = new FailoverOutlook(present);
  return [...ha.env.configuration().services.values()].map((service): StatusRow => {
    const { sid, maxRelocate, maxRestart, failback, autoRebalance } = service;
    const status = manager?.service_status[sid];
    const node = status?.node ?? service.node ?? '';
    // Without quorum, this node knows only about its own guests.
    const state =
      ha.env.hasQuorum() || node === ha.env.node
        ? shownState(service, manager, present.nodes, ha.env.hasStandbyMark(sid))
        : 'unknown';
    const reason = ha.env.hasQuorum()
      ? (outlook.unprotectedReason(sid) ??
        (status ? undefined : msg`[ha.isQueued] The HA manager has not added it yet`))
      : capitalized(msg`[ha.noQuorum] this node has no quorum`);
    const until = manager?.waiting_until?.[sid];
    const seconds = until === undefined ? undefined : Math.max(0, until - ha.env.date());
    const noTarget = status?.state === 'recovery' ? outlook.noTargetReason(sid, node) : undefined;
    const result = status && ha.env.agentStatus(node)?.results[status.uid];
    const guest = services.resources.get(`${sid.startsWith('ct:') ? 'lxc' : 'qemu'}/${vmidOf(sid)}`);
    return {
      id: `service:${sid}`,
      type: 'service',
      sid,
      node,
      state,
      status: `${sid} (${node}, ${state})`,
      request_state: service.state,
      ...(status ? { crm_state: status.state } : {}),
      max_restart: maxRestart,
      max_relocate: maxRelocate,
      failback: failback ? 1 : 0,
      'auto-rebalance': autoRebalance ? 1 : 0,
      protected: reason === undefined ? 1 : 0,
      ...(seconds === undefined ? {} : { 'recovery-in': seconds }),
      ...haFreezeOf(guest),
      ...withTexts({
        advice:
          result?.exit_code === fencePendingCode
            ? msg`[ha.fencePending] The former node of '${sid}' could not be locked out of its disks, and may still write to them. HA keeps trying, and the log of node '${node}' shows the cause. Do not change the disks until the guest is shown as stopped.`
            : undefined,
        'ha-freeze-reason': guest && textIn(guest, 'ha-freeze-reason'),
        'unprotected-reason': reason,
        'recovery-blocker': noTarget,
        'maintenance-blocker': migrationOutlook.maintenanceBlocker(service),
      }),
    };
  });
}

/** Formats a time like `Mon Nov 21 07:23:29 2016`. */
function timeText(seconds: number): string {
  const [day, month, date, year, time] = new Date(seconds * 1000).toString().split(' ');
  return `${day} ${month} ${String(Number(date)).padStart(2)} ${time} ${year}`;
}
