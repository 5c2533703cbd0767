/** The transaction hook that allocates and releases the addresses of guests in VNets. */
import { isDeepStrictEqual } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { StoreView, Transaction } from '../../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { readPendingConfig, readRunningConfig } from '../../network/sdn/config/documents.ts';
import {
  type Assignment,
  assignAddresses,
  type Device,
  moveToSubnets,
} from '../../network/sdn/ipam/assign.ts';
import {
  type Allocation,
  allocationsPath,
  canonicalIp,
  formatAllocations,
  readAllocations,
} from '../../network/sdn/ipam/state.ts';
import { findById } from '../../network/sdn/model.ts';
import { type GuestConfigFile, salvageConfigFile } from '../core/config/config-file.ts';
import { guestOwner, guestPath, parseGuestPath } from '../core/guest-store.ts';
import { netDevicesOf } from './net-devices.ts';

const runningPath = catalog.sdnRunning.path();

function configOf(store: StoreView, vmid: number): GuestConfigFile | undefined {
  const owner = guestOwner(store, vmid);
  const doc = owner && store.get(guestPath(owner.type, owner.node, vmid));
  return doc && salvageConfigFile(doc.text).file;
}

/** Returns undefined if the devices are unknown: the config is missing, truncated by an editor or not written yet. */
function devicesOf(store: StoreView, vmid: number): Device[] | undefined {
  const file = configOf(store, vmid);
  if (!file || Object.keys(file.properties).every((key) => key === 'lock')) return undefined;
  const { properties, pending } = file;
  if (properties.template === '1') return [];
  const hostname = properties.name ?? properties.hostname;
  return [properties, { ...properties, ...pending.properties }]
    .flatMap(netDevicesOf)
    .flatMap(({ bridge, mac, addresses }) =>
      bridge && mac
        ? [
            {
              vmid,
              hostname,
              vnet: bridge,
              mac: mac.toUpperCase(),
              staticAddresses: addresses.map(canonicalIp),
            },
          ]
        : [],
    );
}

export const isMultihomed = (store: StoreView, vmid: number): boolean =>
  new Set(devicesOf(store, vmid)?.map(({ vnet }) => vnet)).size > 1;

const allVmids = (store: Pick<ConfigStore, 'list'>): number[] =>
  catalog.guestClaim.list(store).map(({ path }) => Number(catalog.guestClaim.match(path)?.vmid));

function assign(
  store: StoreView,
  allocations: readonly Allocation[],
  vmids: readonly number[],
  removed: readonly number[] = [],
): Assignment {
  const guests = new Map<number, Device[]>();
  for (const vmid of vmids) {
    const devices = removed.includes(vmid) ? [] : devicesOf(store, vmid);
    if (devices) guests.set(vmid, devices);
  }
  const { ipams } = readPendingConfig(store);
  return assignAddresses(
    readRunningConfig(store),
    allocations,
    guests,
    (id) => findById(ipams, id)?.type === 'pve',
  );
}

/** Throws if either document is damaged. */
function managesAddresses(store: StoreView): boolean {
  const { zones } = readRunningConfig(store);
  return readAllocations(store).length > 0 || zones.some(({ ipam, dhcp }) => ipam && dhcp);
}

/** Returns the allocations as they should be for the stored guests. */
export const currentAssignment = (store: ConfigStore, allocations = readAllocations(store)): Assignment =>
  assign(store, allocations, managesAddresses(store) ? allVmids(store) : []);

export function allocateAddresses(transaction: Transaction): void {
  const { writes, before, after } = transaction;
  const isWritten = (path: string) => writes.some((write) => write.path === path);
  const written = writes.flatMap(({ path }) => parseGuestPath(path)?.vmid ?? []);
  const isApply = isWritten(runningPath);
  if ((!isApply && written.length === 0) || !after.get(runningPath)) return;
  const changed = written.filter(
    (vmid) => !isDeepStrictEqual(devicesOf(before, vmid), devicesOf(after, vmid)),
  );
  // An editor also deletes a config for a moment. Only a real removal takes the guest's other documents with it.
  const removed = written.filter(
    (vmid) => !guestOwner(after, vmid) && isWritten(catalog.guestFirewall.path(vmid)),
  );
  if (!isApply && changed.length + removed.length === 0) return;
  transaction.dependOn(runningPath);
  transaction.dependOn(allocationsPath);
  try {
    if (!managesAddresses(after)) return;
  } catch {
    // A damaged document must not block guests. A health check reports it, and the daemon catches up after the repair.
    return;
  }
  const previous = isApply
    ? moveToSubnets(readAllocations(after), [
        ...readRunningConfig(after).subnets,
        ...readPendingConfig(after).subnets,
      ])
    : readAllocations(after);
  const { allocations, shortages } = assign(after, previous, [...allVmids(before), ...written], removed);
  for (const { device, problem } of shortages)
    if (problem && changed.includes(device.vmid) && isNewRequest(transaction, device))
      throw new RyokanError('state', problem);
  const text = formatAllocations(allocations);
  if (text !== (after.get(allocationsPath)?.text ?? null)) transaction.write(allocationsPath, text);
}

/** Only a user's edit of the device is refused. A restore, clone or rollback must not fail in its last step. */
function isNewRequest({ before, options }: Transaction, device: Device): boolean {
  if (options.recordsFact || !options.author?.includes('@') || configOf(before, device.vmid)?.properties.lock)
    return false;
  const known = devicesOf(before, device.vmid);
  return (
    known?.every((other) => !isDeepStrictEqual({ ...other, hostname: device.hostname }, device)) ?? false
  );
}
