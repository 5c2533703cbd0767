/**
 * Maps the service names of Proxmox VE to systemd units, or to the parts of Ryokan that do the same work, and
 * starts and stops them.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeServiceState, ServiceAction, ServiceName } from '@ryokan/api/methods/node/system.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import {
  readUnitStates,
  runsAsService,
  serviceControlBlocker,
  type UnitState,
} from '../../host/process/systemd.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { Services } from '../services.ts';

type ServiceState = ResultOf<typeof nodeServiceState>;
type NodeParts = Pick<Services, 'paths' | 'membership'>;

const nodeUnit = 'ryokan.service';

const firewall = msg`[system.builtInFirewall] Ryokan: firewall`;
/** Descriptions of the services that are part of Ryokan. All other names are units of the host. */
const builtIn: Partial<Record<ServiceName, AnyText>> = {
  corosync: msg`[system.builtInCluster] Ryokan: cluster communication (etcd)`,
  'proxmox-firewall': firewall,
  'pve-cluster': msg`[system.builtInStore] Ryokan: configuration store`,
  'pve-firewall': firewall,
  'pve-ha-crm': msg`[system.builtInHaManager] Ryokan: HA manager`,
  'pve-ha-lrm': msg`[system.builtInHaAgent] Ryokan: HA agent`,
  pvedaemon: msg`[system.builtInDaemon] Ryokan: API daemon`,
  'pvefw-logger': msg`[system.builtInFirewallLog] Ryokan: firewall log`,
  pveproxy: msg`[system.builtInGateway] Ryokan: web gateway`,
  pvescheduler: msg`[system.builtInScheduler] Ryokan: job scheduler`,
  pvestatd: msg`[system.builtInStatus] Ryokan: status and metrics`,
  qmeventd: msg`[system.builtInVmMonitor] Ryokan: VM monitor`,
  spiceproxy: msg`[system.builtInSpice] Ryokan: SPICE proxy`,
};

const unitOf = (name: ServiceName): string =>
  builtIn[name] === undefined ? `${name === 'sshd' ? 'ssh' : name}.service` : nodeUnit;

export async function readServiceStates(
  parts: NodeParts,
  names: readonly ServiceName[],
): Promise<ServiceState[]> {
  const units = await readUnitStates([...new Set(names.map(unitOf))]);
  return names.map((name) => {
    const unit = units.get(unitOf(name));
    const state =
      builtIn[name] === undefined ? hostState(parts, name, unit) : builtInState(parts, name, unit);
    return { service: name, name, ...state };
  });
}

function hostState({ paths }: NodeParts, name: ServiceName, unit: UnitState | undefined) {
  const unavailable = unit?.isInstalled === false ? notInstalled(name) : serviceControlBlocker(paths);
  return {
    desc: unit?.isInstalled ? unit.description : name,
    state: unit?.state ?? 'unknown',
    'active-state': unit?.activeState ?? 'unknown',
    'unit-state': unit?.unitState ?? 'unknown',
    ...(unavailable === undefined ? {} : withTexts({ unavailable })),
  };
}

/** The daemon that answers is running, with or without systemd. Only a cluster has cluster communication. */
function builtInState({ membership }: NodeParts, name: ServiceName, unit: UnitState | undefined) {
  const isRunning = name !== 'corosync' || membership.members !== undefined;
  return {
    ...withTexts({ desc: builtIn[name] ?? name, unavailable: restartBlocker(name) }),
    state: isRunning ? 'running' : 'dead',
    'active-state': isRunning ? 'active' : 'inactive',
    'unit-state': unit && runsAsService() ? unit.unitState : 'unknown',
    'built-in': 1 as const,
  };
}

const notInstalled = (name: ServiceName): AnyText =>
  msg`[system.serviceMissing] the service '${name}' is not installed on this node`;

function restartBlocker(name: ServiceName): AnyText | undefined {
  if (name === 'corosync')
    return msg`[system.clusterService] Ryokan starts and stops the cluster communication itself. 'pvecm status' shows its state`;
  if (!runsAsService())
    return msg`[system.notService] this node does not run as a systemd service, so it cannot restart itself. Run 'ryokan down' and 'ryokan up'`;
  return undefined;
}

function builtInBlocker(parts: NodeParts, name: ServiceName, action: ServiceAction): AnyText | undefined {
  if (action === 'stop')
    return msg`[system.essentialService] the service '${name}' is part of Ryokan and cannot be stopped separately. To stop the node, run 'ryokan down' on it`;
  const isRunning = name !== 'corosync' || parts.membership.members !== undefined;
  return action === 'restart' || !isRunning ? restartBlocker(name) : undefined;
}

/** Throws 'unsupported' if the action is not possible on this node. */
export async function assertServiceControllable(
  parts: NodeParts,
  name: ServiceName,
  action: ServiceAction,
): Promise<void> {
  const unit = unitOf(name);
  let blocker = unit === nodeUnit ? builtInBlocker(parts, name, action) : serviceControlBlocker(parts.paths);
  if (blocker === undefined && unit !== nodeUnit && !(await readUnitStates([unit])).get(unit)?.isInstalled)
    blocker = notInstalled(name);
  if (blocker !== undefined) throw new RyokanError('unsupported', blocker);
}

/** Time in ms for the response with the task ID to reach the client before the daemon stops. */
const responseGraceMs = 1000;

/** Call `assertServiceControllable` first. Runs in a worker, which outlives a restart of the daemon. */
export async function controlService(
  name: ServiceName,
  action: ServiceAction,
  task: TaskContext,
): Promise<void> {
  const unit = unitOf(name);
  if (unit === nodeUnit) {
    if (action !== 'restart')
      return task.log(
        msg`[system.nothingToDo] The service '${name}' is part of Ryokan. It is running and applies changes without a reload`,
      );
    task.log(msg`[system.restartsNode] Restarting all services of Ryokan. Guests keep running`);
    await sleep(responseGraceMs, undefined, { signal: task.signal });
  }
  const verb = action === 'reload' ? 'try-reload-or-restart' : action;
  await run('systemctl', [verb, unit], { signal: task.signal, onLine: (line) => task.log(line) });
  if (name === 'lxcfs' && (action === 'stop' || action === 'restart'))
    task.warn(
      msg`[system.lxcfsStopped] Containers that were running cannot read /proc/meminfo and similar files until you reboot them`,
    );
  if (action === 'start' || action === 'restart') await assertUnitStarted(unit);
}

/** `systemctl start` also succeeds if a condition of the unit prevents the start. */
export async function assertUnitStarted(unit: string): Promise<void> {
  const state = (await readUnitStates([unit])).get(unit);
  if (state?.activeState === 'active' || state?.state === 'success') return;
  throw new RyokanError(
    'failed',
    msg`[system.notStarted] ${unit} did not start. 'systemctl status ${unit}' shows why`,
  );
}
