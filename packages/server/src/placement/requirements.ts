/** Lists what a guest needs from the node to which it moves. Reads only the configuration. */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { ConfigProperties } from '../guests/core/config/config-file.ts';
import type { GuestDisk } from '../guests/core/driver.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { Guest } from '../guests/guest.ts';
import type { replicaBlockingReason } from '../replication/jobs.ts';
import { hostPathsOf, usedVolumes } from './lxc/volumes.ts';
import { volumesIn } from './qemu/local-volumes.ts';
import { type NodeDevice, nodeDevices } from './qemu/node-devices.ts';
import { disksToMove } from './shared-host-paths.ts';
import type { StartCheck } from './start-check.ts';
import { bridgeOf, startChecks } from './start-checks.ts';
import { onLocalStorage, onLocalStorageOf } from './storages.ts';

type ConfigServices = Pick<GuestServices, 'store' | 'storage'>;

/**
 * - `offline`: a stopped guest migrates and is not started.
 * - `online`: a VM migrates live, or a container in restart mode.
 * - `migration`: HA migrates the guest, and must be able to start it on the target at any time.
 * - `recovery`: HA starts the guest after its node has failed, so nothing can be copied.
 */
export type MoveKind = 'offline' | 'online' | 'migration' | 'recovery';

/** A requirement that a node can verify only by trying. Its result is reported under `name`. */
export type ProbedRequirement =
  | { readonly kind: 'active-storage' | 'snippet' | 'path'; readonly name: string; readonly key: string }
  | ({ readonly kind: 'check' } & StartCheck);

export type ReplicaQuery = Omit<Parameters<typeof replicaBlockingReason>[1], 'node'>;

/** `key` is the config key that causes the requirement. */
export type Requirement = { readonly name: string; readonly key?: string; readonly isPending?: true } & (
  | ProbedRequirement
  | { readonly kind: 'bridge' | 'cpu-flag' | 'ha-agent' }
  | { readonly kind: 'storage' | 'disc'; readonly key: string }
  | ({ readonly kind: 'device'; readonly source: string } & NodeDevice)
  | { readonly kind: 'replica'; readonly key: string; readonly replica: ReplicaQuery }
  | { readonly kind: 'memory'; readonly bytes: number }
);

/** Returns the requirements in the order in which the user should fix them. Throws if the config prevents the move. */
export function requirementsOf(services: ConfigServices, guest: Guest, move: MoveKind): Requirement[] {
  if (move === 'offline' || move === 'online') {
    // The migration plan covers local volumes and devices, because the options of the request decide about them.
    const volumes = allVolumes(guest);
    const local = onLocalStorage(services, volumes);
    return [
      ...volumes.filter((volume) => !local.includes(volume)).map(storageOf),
      ...bridgeRequirements(guest),
      ...deviceRequirements(guest).filter(({ mapping }) => mapping),
      ...(move === 'online' ? arrivalProbes(services, guest) : []),
    ];
  }
  // A migrated VM keeps running, so its changes stay pending.
  const keepsRunning = move === 'migration' && isVm(guest);
  const changed = keepsRunning ? undefined : withPendingChanges(guest);
  const checks = checksOf(services, changed ?? guest).filter(
    ({ isColdStartOnly }) => !(keepsRunning && isColdStartOnly),
  );
  const present = haRequirements(services, guest, move);
  if (!changed) return [...present, ...checks];
  const pending = [...haRequirements(services, changed, move), ...checks];
  return [...present, ...pending.map((need) => ({ ...need, isPending: true as const }))];
}

function haRequirements(services: ConfigServices, guest: Guest, move: MoveKind): Requirement[] {
  const { vmid, driver, config } = guest;
  const devices = deviceRequirements(guest);
  // No other node has such a device, and listing the volumes would throw if it is a disk.
  if (devices.some(({ mapping }) => !mapping)) return devices;
  const isMigration = move === 'migration';
  const local = onLocalStorage(services, volumesToKeep(guest));
  // A migration updates the replica first.
  const replica = { vmid, volids: local.map(({ volid }) => volid), atAnyAge: isMigration };
  const moving = isMigration ? allVolumes(guest) : [];
  const copied = onLocalStorageOf(
    services,
    moving.filter(({ kind }) => kind !== 'cdrom'),
    guest.node,
  );
  // A recovered VM starts with an empty drive instead.
  const discs = isVm(guest) ? onLocalStorage(services, moving).filter(({ kind }) => kind === 'cdrom') : [];
  // A container's memory is only a limit, so it may exceed the node's memory.
  const bytes = isVm(guest) ? driver.config.summarize(vmid, config.properties).maxmem : 0;
  return [
    ...devices,
    ...local.slice(0, 1).map((disk) => ({ ...storageOf(disk), kind: 'replica' as const, replica })),
    ...[...volumesToStart(guest), ...copied].map(storageOf),
    ...discs.map(({ key, volid }) => ({ kind: 'disc' as const, key, name: volid })),
    { kind: 'ha-agent', name: 'agent' },
    ...storageProbes(guest),
    ...bridgeRequirements(guest),
    ...fileProbes(guest),
    { kind: 'memory', name: 'memory', bytes },
  ];
}

/** Returns the probes whose failure is certain to fail the migration of a running guest. */
export function arrivalProbes(services: ConfigServices, guest: Guest): ProbedRequirement[] {
  // A running VM keeps its hardware, so a check of the whole config says nothing about it.
  if (isVm(guest))
    return checksOf(services, guest).filter(({ key, isColdStartOnly }) => key && !isColdStartOnly);
  const started = withPendingChanges(guest) ?? guest;
  return [...fileProbes(started), ...checksOf(services, started)];
}

export const storageProbes = (guest: Guest): ProbedRequirement[] =>
  volumesToStart(guest).map((volume) => ({ ...storageOf(volume), kind: 'active-storage' }));

/** Covers the hook script, the custom cloud-init files and the host paths of a container. */
export function fileProbes(guest: Guest): ProbedRequirement[] {
  const { properties } = guest.config;
  const custom = (properties.cicustom ?? '').split(',').map((part) => part.slice(part.indexOf('=') + 1));
  const paths = isVm(guest) ? [] : hostPathsOf(properties);
  return [
    { kind: 'snippet' as const, key: 'hookscript', name: properties.hookscript ?? '' },
    ...custom.map((name) => ({ kind: 'snippet' as const, key: 'cicustom', name })),
    ...paths.map(({ key, path }) => ({ kind: 'path' as const, key, name: path })),
  ].filter(({ name }) => name !== '');
}

export const checksOf = (services: ConfigServices, guest: Guest) =>
  startChecks(services, guest).map((check) => ({ ...check, kind: 'check' as const }));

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

export function bridgesOf(properties: ConfigProperties): string[] {
  const found = Object.entries(properties).flatMap(([key, text]) => bridgeOf(key, text) ?? []);
  return [...new Set(found)];
}

const isVm = ({ driver }: Guest): boolean => driver.type === 'qemu';

const storageOf = ({ key, volid }: GuestDisk) => ({
  kind: 'storage' as const,
  key,
  name: parseVolumeId(volid).storage,
});

const bridgeRequirements = ({ config }: Guest): Requirement[] =>
  bridgesOf(config.properties).map((name) => ({ kind: 'bridge', name }));

const deviceRequirements = ({ config, node: source }: Guest) =>
  nodeDevices(config.properties).map((device) => ({
    ...device,
    kind: 'device' as const,
    name: device.key,
    source,
  }));

const allVolumes = (guest: Guest): (GuestDisk & { readonly kind?: string })[] =>
  isVm(guest) ? volumesIn(guest.config) : usedVolumes(guest.config);

/** Returns the volumes whose contents the guest needs: its disks, and its memory if it is hibernated. */
function volumesToKeep(guest: Guest): GuestDisk[] {
  const { lock, vmstate } = guest.config.properties;
  const memory = lock === 'suspended' && vmstate !== undefined ? [{ key: 'vmstate', volid: vmstate }] : [];
  return [...disksToMove(guest.driver, guest.config.properties), ...memory];
}

/** Adds the cloud-init drive, which is written again at every start. */
const volumesToStart = (guest: Guest): GuestDisk[] => [
  ...volumesToKeep(guest),
  ...(isVm(guest) ? volumesIn(guest.config).filter(({ kind }) => kind === 'cloudinit') : []),
];
