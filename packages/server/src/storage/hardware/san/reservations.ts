/**
 * Fences the LUN of a shared LVM storage with persistent reservations. Each node registers a key and publishes the volumes
 * for which it relies on the fence. Before another node starts a guest on such a volume, it removes that key.
 * ha/runtime/reservation-keeper.ts maintains both. See docs/decisions/0022-riding-out-outages.md.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { deadline } from '../../../util/deadline.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { isOn, parseStorageConfig, storageConfigPath } from '../../core/config/storage-config.ts';
import type { StorageConfig } from '../../core/driver.ts';
import { isVolumeOf, type SanContext } from './configured.ts';
import { NvmeRegistrant } from './nvme-reservations.ts';
import { type Registrant, ReservationPath } from './reservation-commands.ts';
import { readSanDevices, type SanDevice } from './topology.ts';

export const reservationOption = 'persistent-reservations';
/** "RY" in ASCII. It tells the keys of nodes from those of other hosts. */
export const keyPrefix = '0x5259';
/** A healthy node withdraws a volume about a second after its guest has stopped. */
const withdrawalTimeout = deadline(15_000, 'load');
const registrationTimeout = deadline(15_000, 'load');

export type Registration = NonNullable<ReturnType<typeof catalog.sanRegistration.read>>;

export const usesReservations = ({ properties }: StorageConfig): boolean =>
  isOn(properties[reservationOption]);

export const keyOf = (node: string): string =>
  keyPrefix + createHash('sha256').update(node).digest('hex').slice(0, 12);

const allRegistrations = (store: ConfigStore): [string, Registration][] =>
  catalog.sanRegistration.list(store).flatMap(({ path, text }) => {
    const node = catalog.sanRegistration.match(path)?.node ?? '';
    const registration = catalog.sanRegistration.parse(text, node);
    return registration ? [[node, registration]] : [];
  });

/** Returns the registrations of the cluster's members, by name. */
export const readRegistrations = (store: ConfigStore): Map<string, Registration> =>
  new Map(allRegistrations(store).filter(([node]) => readMembers(store)?.nodes[node]));

/** FC and SAS are not supported, because their paths appear by themselves and would be used unregistered. */
export const baseLunOf = ({ properties: { base } }: StorageConfig, luns: readonly SanDevice[]) =>
  base === undefined
    ? undefined
    : luns.find((lun) => ['iscsi', 'nvme-tcp'].includes(lun.transport) && isVolumeOf(lun, base));

/** An NVMe array registers the host with all of its paths, so a namespace counts as one path. */
export function usablePathsOf({ device, multipath, paths }: SanDevice): Registrant[] {
  const usable = paths.filter(({ isUsable }) => isUsable);
  if (multipath === 'native') return usable.length > 0 ? [new NvmeRegistrant(device)] : [];
  return usable.map((path) => new ReservationPath(path.device));
}

/** Tries one path after the other, because a path that has just failed still counts as usable. */
export async function onAnyPath<T>(lun: SanDevice | undefined, work: (path: Registrant) => Promise<T>) {
  let failure: unknown = new RyokanError('state', msg`[san.lunUnreachable] this node has no path to the LUN`);
  for (const path of lun ? usablePathsOf(lun) : []) {
    try {
      return await work(path);
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** The daemon lists the registered paths of each LUN, and its failing ones, in this file as lines of `WWID DEVICE`. */
export const registeredPathsFile = (dataFolder: string): string => join(dataFolder, 'run/registered-paths');

export const readRegisteredPaths = (dataFolder: string): string[] =>
  (readTextIfPresent(registeredPathsFile(dataFolder)) ?? '').split('\n');

/** Throws 'state' unless the daemon registers all paths of the storage in time. The array may reject their writes until then. */
export async function waitForRegistration(dataFolder: string, config: StorageConfig): Promise<void> {
  const isRegistered = () => {
    const [lun, registered] = [baseLunOf(config, readSanDevices()), readRegisteredPaths(dataFolder)];
    // LVM reports a LUN that is missing.
    return !lun || usablePathsOf(lun).every(({ device }) => registered.includes(`${lun.wwid} ${device}`));
  };
  const timeoutMs = registrationTimeout.ms();
  if (await waitUntil(isRegistered, { intervalMs: 200, timeoutMs })) return;
  throw new RyokanError(
    'state',
    msg`[san.notRegistered] storage '${config.storage}' is offline: this node is not registered with its LUN. A node that was locked out registers again once it has a quorum and its former guests have exited. For other causes, see the log of the daemon`,
  );
}

/**
 * Returns the other nodes that rely on the fence for a volume. A removed node never withdraws its list, so it counts only
 * until the storage's option is turned off. The members then release the LUN, and no lockout can succeed.
 */
export function usersOfVolume({ store, settings }: Pick<SanContext, 'store' | 'settings'>, volid: string) {
  const isTurnedOff = () =>
    parseStorageConfig(store.get(storageConfigPath)?.text ?? '').storages.some(
      (config) => volid.startsWith(`${config.storage}:`) && !usesReservations(config),
    );
  return allRegistrations(store)
    .flatMap(([node, { key, luns }]) =>
      Object.keys(luns)
        .filter((wwid) => node !== settings.node && luns[wwid]?.includes(volid))
        .map((wwid) => ({ node, key, wwid, volumes: luns[wwid] ?? [] })),
    )
    .filter(({ node }) => readMembers(store)?.nodes[node] || !isTurnedOff());
}

export interface LockoutPolicy {
  /** Returns whether the node gets time to withdraw a volume itself. */
  isOnline(node: string): boolean;
  /** Returns whether a node that is online may lose the LUN on which it lists `volumes`. */
  hasGivenUp(node: string, volumes: readonly string[]): boolean;
}

/**
 * Makes sure that no other node can still write to a volume. A lockout takes the LUN from the node's other guests too.
 * For `confirm`, see `StorageDriver.seize`.
 */
export async function fenceVolume(
  { store, settings }: Pick<SanContext, 'store' | 'settings'>,
  volid: string,
  { isOnline, hasGivenUp }: LockoutPolicy,
  confirm?: () => Promise<void>,
): Promise<void> {
  const users = () => usersOfVolume({ store, settings }, volid);
  const timeoutMs = withdrawalTimeout.ms();
  await waitUntil(() => !users().some(({ node }) => isOnline(node)), { intervalMs: 100, timeoutMs });
  for (const { node, key, wwid, volumes } of users()) {
    if (isOnline(node) && !hasGivenUp(node, volumes))
      throw new RyokanError(
        'state',
        msg`[san.volumeStillOpen] node '${node}' still has the volume open. Restore its paths, reboot it, or run '${`ha-manager fence ${node}`}'`,
      );
    await confirm?.();
    const lun = readSanDevices().find((candidate) => candidate.wwid === wwid);
    await onAnyPath(lun, (path) => lockOut(path, keyOf(settings.node), key, node));
  }
}

async function lockOut(path: Registrant, key: string, victim: string, node: string): Promise<void> {
  // The first failover reserves the LUN. Until then, a path that is not registered yet can write.
  if (await path.reserve(key)) {
    // A conflict means that the victim has no key, or that this node has just lost its own.
    await path.preempt(key, victim);
    if (!(await path.keys()).includes(victim) && (await path.reservation()) === 'registrants') return;
  }
  throw new RyokanError(
    'state',
    msg`[san.notLockedOut] the array has not locked out node '${node}'. Check the keys and the reservation of /dev/${path.device} with 'sg_persist' or 'nvme resv-report'`,
  );
}
