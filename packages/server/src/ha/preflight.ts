/**
 * Determines whether a node can run a guest that belongs to another node. Recovery, HA migration, the failure
 * forecast and the protection status all use this one check, so that they cannot contradict each other. It
 * never blocks: it reads only the config and what the node's agent has reported.
 */
import { textOf } from '@ryokan/api/errors.ts';
import { deviceFields, lxcDeviceKeys } from '@ryokan/api/schema/lxc-config.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import { unconfirmedRestoreReason } from '../cluster/unconfirmed-nodes.ts';
import type { GuestDisk } from '../guests/core/driver.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { type Guest, loadGuest } from '../guests/guest.ts';
import { sharedMounts, usedVolumes } from '../migration/lxc/plan.ts';
import { bridgesOf } from '../migration/preflight.ts';
import { localVolumes, volumesIn } from '../migration/qemu/local-volumes.ts';
import { hasDevice, nodeDevices } from '../migration/qemu/node-devices.ts';
import { disksToMove } from '../migration/shared-host-paths.ts';
import { onLocalStorageOf } from '../migration/storages.ts';
import { replicaBlockingReason, replicationJobs } from '../replication/jobs.ts';
import { isForNode, isOn, isShared } from '../storage/storage-config.ts';
import { permanentLockReason } from './failover-locks.ts';
import { startChecks } from './runtime/start-checks.ts';
import type { NodeReadiness } from './status.ts';

type PreflightServices = Pick<GuestServices, 'store' | 'storage' | 'paths'>;

export interface Target {
  readonly node: string;
  readonly isAgentDown: boolean;
  /** Undefined if the node has not reported yet or runs an earlier release. */
  readonly readiness: NodeReadiness | undefined;
}

/**
 * In a migration, the guest's node takes part and updates the replica first, so the replica's age does not
 * matter. In a recovery, the guest's node has failed.
 */
export type MoveKind = 'migration' | 'recovery';

/** Returns why the target cannot run the guest, or undefined if no reason is known. */
export function preflight(
  services: PreflightServices,
  vmid: number,
  target: Target,
  kind: MoveKind,
): AnyText | undefined {
  const owner = guestOwner(services.store, vmid);
  if (!owner || owner.node === target.node) return undefined;
  try {
    const guest = loadGuest(services, vmid);
    const problem =
      unconfirmedRestoreReason(services.store) ??
      permanentLockReason(guest) ??
      targetProblem(services, guest, target, kind);
    // A migrated VM keeps running, so its changes stay pending.
    if (problem) return problem;
    const changed =
      kind === 'migration' && guest.driver.type === 'qemu' ? undefined : withPendingChanges(guest);
    if (!changed) return failedStartCheck(guest, target, kind);
    const later = targetProblem(services, changed, target, kind) ?? failedStartCheck(changed, target, kind);
    return later && msg('ha.pendingProblem')`a start would apply its pending changes, and then ${later}`;
  } catch (error) {
    return textOf(error);
  }
}

const targetProblem = (
  services: PreflightServices,
  guest: Guest,
  target: Target,
  kind: MoveKind,
): AnyText | undefined =>
  deviceProblem(services, guest, target.node) ??
  volumeProblem(services, guest, target.node, kind) ??
  (kind === 'migration' ? discProblem(services, guest) : undefined) ??
  nodeProblem(guest, target);

function failedStartCheck(guest: Guest, { node, readiness }: Target, kind: MoveKind): AnyText | undefined {
  const refusals = readiness?.refusals;
  if (!refusals) return undefined;
  const keepsRunning = kind === 'migration' && guest.driver.type === 'qemu';
  const checks = startChecks(guest).filter(({ isColdStartOnly }) => !(keepsRunning && isColdStartOnly));
  const refusal = checks.map(({ name }) => refusals[name]).find(Boolean);
  const reason = refusal && textIn(refusal, 'reason');
  return reason && msg('ha.startRefused')`it cannot start on node '${node}': ${reason}`;
}

/** Returns the guest as its next start would run it, or undefined if that start changes nothing. */
export function withPendingChanges(guest: Guest): Guest | undefined {
  const { properties: present, pending } = guest.config;
  if (present.lock === 'suspended' || Object.keys({ ...pending.properties, ...pending.delete }).length === 0)
    return undefined;
  const kept = Object.entries(present).filter(([key]) => !(key in pending.delete));
  const properties = { ...Object.fromEntries(kept), ...pending.properties };
  const disks = () => guest.driver.config.disksOf(properties);
  return { ...guest, config: { ...guest.config, properties }, disks };
}

/**
 * Returns why a guest's own node cannot start it at present. Only causes that can end without a change of
 * the guest's config count. For any other cause, the start is attempted and fails with its own message.
 */
export function startObstacle(
  services: PreflightServices,
  vmid: number,
  { node, readiness }: Target,
): AnyText | undefined {
  const restoreReason = unconfirmedRestoreReason(services.store);
  if (restoreReason || !readiness) return restoreReason;
  try {
    return textIn(readiness, 'problem') ?? inactiveStorageProblem(loadGuest(services, vmid), node, readiness);
  } catch {
    return undefined;
  }
}

/** Returns why a node cannot start the guest, judging by its agent's report alone. */
function nodeProblem(guest: Guest, { node, isAgentDown, readiness }: Target): AnyText | undefined {
  if (isAgentDown) return msg('ha.agentDown')`the HA agent of node '${node}' does not respond`;
  if (!readiness) return undefined;
  const { properties } = guest.config;
  const problem = textIn(readiness, 'problem') ?? inactiveStorageProblem(guest, node, readiness);
  if (problem) return problem;
  const bridge = bridgesOf(properties).find((name) => !readiness.bridges.includes(name));
  if (bridge) return msg('ha.noBridge')`node '${node}' does not have the bridge '${bridge}'`;
  const snippet = snippetsOf(guest).find((volid) => readiness.unavailable.includes(volid));
  if (snippet) return msg('ha.noSnippet')`node '${node}' does not have the snippet '${snippet}'`;
  const device = devicePathsOf(guest).find((path) => readiness.unavailable.includes(path));
  if (device) return msg('ha.noDevice')`node '${node}' does not have the device '${device}'`;
  // A container's memory is only a limit, so it may exceed the node's memory.
  if (guest.driver.type !== 'qemu') return undefined;
  const needed = guest.driver.config.summarize(guest.vmid, properties).maxmem;
  if (needed <= readiness.memory) return undefined;
  const mib = (bytes: number) => Math.floor(bytes / 2 ** 20);
  return msg(
    'ha.tooLittleMemory',
  )`it needs ${mib(needed)} MiB of memory, but node '${node}' has only ${mib(readiness.memory)} MiB`;
}

function inactiveStorageProblem(
  guest: Guest,
  node: string,
  { unavailable }: NodeReadiness,
): AnyText | undefined {
  const name = storagesOf(guest).find((candidate) => unavailable.includes(candidate));
  return name && msg('ha.storageInactive')`the storage '${name}' is not active on node '${node}'`;
}

/** Returns the storages without which the guest cannot start. */
export function storagesOf(guest: Guest): string[] {
  const volumes = [...volumesToKeep(guest), ...generatedVolumes(guest)];
  return [...new Set(volumes.map(({ volid }) => parseVolumeId(volid).storage))];
}

/** Returns the volume IDs of the hook script and of the custom cloud-init files. */
export function snippetsOf({ config }: Guest): string[] {
  const { hookscript, cicustom = '' } = config.properties;
  const custom = cicustom.split(',').map((part) => part.slice(part.indexOf('=') + 1));
  return [hookscript ?? '', ...custom].filter(Boolean);
}

/** Returns the host devices and shared mounts that must exist before a container's start. A hook script may create them itself. */
export function devicePathsOf({ driver, config: { properties } }: Guest): string[] {
  if (driver.type !== 'lxc' || properties.hookscript) return [];
  const devices = lxcDeviceKeys.flatMap((key) => {
    const text = properties[key];
    return (text === undefined ? undefined : readPropertyString(deviceFields, text).value?.path) ?? [];
  });
  return [...devices, ...sharedMounts(properties).map(({ path }) => path)];
}

/** Returns the volumes whose contents the guest needs: its disks, and its memory if it is hibernated. */
function volumesToKeep(guest: Guest): GuestDisk[] {
  const { lock, vmstate } = guest.config.properties;
  const memory = lock === 'suspended' && vmstate !== undefined ? [{ key: 'vmstate', volid: vmstate }] : [];
  return [...disksToMove(guest.driver, guest.config.properties), ...memory];
}

/** Returns the volumes that a migration copies if they are local, including unused ones. */
const volumesToCopy = ({ driver, config }: Guest): GuestDisk[] =>
  driver.type === 'qemu' ? volumesIn(config).filter(({ kind }) => kind !== 'cdrom') : usedVolumes(config);

/** Returns the volumes that are written again at every start. */
const generatedVolumes = ({ driver, config }: Guest): GuestDisk[] =>
  driver.type === 'qemu' ? volumesIn(config).filter(({ kind }) => kind === 'cloudinit') : [];

function deviceProblem({ store }: PreflightServices, guest: Guest, node: string): AnyText | undefined {
  const bound = nodeDevices(guest.config.properties).find((device) => !hasDevice(store, device, node));
  if (!bound) return undefined;
  return bound.mapping
    ? msg(
        'ha.mappingWithoutNode',
      )`mapping '${bound.mapping.id}' of its device ${bound.key} has no entry for node '${node}'`
    : msg('ha.usesNodeDevice')`it uses the device ${bound.key} of node '${guest.node}'`;
}

function volumeProblem(
  { store, storage }: PreflightServices,
  guest: Guest,
  node: string,
  kind: MoveKind,
): AnyText | undefined {
  const { vmid } = guest;
  const storageOf = ({ volid }: GuestDisk) => storage.config(parseVolumeId(volid).storage);
  const volumes = volumesToKeep(guest);
  const local = volumes.filter((volume) => !isShared(storageOf(volume)));
  const [first] = local;
  if (first) {
    if (!replicationJobs(store).some((job) => job.vmid === vmid && job.target === node))
      return msg(
        'ha.localDisk',
      )`its disk ${first.key} is on the storage '${storageOf(first).storage}', which is not shared`;
    const volids = local.map(({ volid }) => volid);
    const problem = replicaBlockingReason(store, { vmid, node, volids, atAnyAge: kind === 'migration' });
    if (problem) return problem;
  }
  const copied = kind === 'migration' ? onLocalStorageOf({ storage }, volumesToCopy(guest), guest.node) : [];
  const missing = [...volumes, ...generatedVolumes(guest), ...copied].find((volume) => {
    const config = storageOf(volume);
    return !isForNode(config, node) || isOn(config.properties.disable);
  });
  return (
    missing &&
    msg(
      'ha.noStorage',
    )`node '${node}' does not have the storage '${storageOf(missing).storage}' of its disk ${missing.key}`
  );
}

/** A local disc prevents only a migration. A recovered VM starts with an empty drive. */
function discProblem(services: PreflightServices, { driver, config }: Guest): AnyText | undefined {
  if (driver.type !== 'qemu') return undefined;
  const disc = localVolumes(services, config).find(({ kind }) => kind === 'cdrom');
  return (
    disc &&
    msg(
      'ha.localDisc',
    )`the disc '${disc.volid}' in its drive ${disc.key} is on a storage that is not shared. Eject it first`
  );
}
