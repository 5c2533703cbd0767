/**
 * Keeps this node registered with the LUNs that use persistent reservations, and decides which volumes are *covered*, so
 * that their guests only freeze. A volume is covered only while both of these hold:
 *
 * - The node's registration lists it, which makes the next owner of its guest lock this node out.
 * - No command that registers a path is on its way. It could arrive after the lockout, and let the queued writes in.
 */
import { announceMethod } from '../../cluster/fencing/guard.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import { attachedElsewhereLookup } from '../../guests/core/snapshots/shared-disks.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { loadGuest } from '../../guests/guest.ts';
import { every } from '../../host/every.ts';
import type { DataPaths } from '../../host/paths.ts';
import { allStorages, enabledStorages, lunsOfVolume } from '../../storage/hardware/san/configured.ts';
import { openVolumeLookup } from '../../storage/hardware/san/open-volumes.ts';
import { isRegistering, RegisteredPaths } from '../../storage/hardware/san/registered-paths.ts';
import {
  baseLunOf,
  keyOf,
  type Registration,
  readRegistrations,
  usesReservations,
} from '../../storage/hardware/san/reservations.ts';
import { readSanDevices, type SanDevice } from '../../storage/hardware/san/topology.ts';
import type { HaRuntimeServices } from './services.ts';

type Services = Pick<HaRuntimeServices, 'store' | 'storage' | 'paths' | 'settings' | 'locks' | 'log'> & {
  readonly membership: { catchUp(): Promise<void> };
};

/** The test of an array holds this lock while it changes the node's registration. */
export const reservationLock = 'san-reservations';
const keepers = new WeakMap<DataPaths, ReservationKeeper>();

/** Is empty outside the daemon, so a guest that starts or attaches a disk has the method `reset` at first. */
export const coveredVolumes = (paths: DataPaths): ReadonlySet<string> =>
  keepers.get(paths)?.covered ?? new Set();

export function keepReservations(services: Services): () => Promise<void> {
  const keeper = new ReservationKeeper(services);
  keepers.set(services.paths, keeper);
  const options = { immediately: true, log: services.log, level: 'warn' } as const;
  return every('the registration with the SAN', 1000, () => keeper.reconcile(), options).stop;
}

export class ReservationKeeper {
  readonly covered = new Set<string>();
  private mayBeRegistering = true;

  constructor(
    private readonly services: Services,
    private readonly registered: Pick<RegisteredPaths, keyof RegisteredPaths> = new RegisteredPaths(
      services.paths.root,
    ),
  ) {}

  async reconcile(): Promise<void> {
    const { store, settings, locks } = this.services;
    const storages = enabledStorages(this.services).filter(usesReservations);
    const registrations = readRegistrations(store);
    const own = registrations.get(settings.node);
    // A restore of the configuration can replace the registration.
    const listed = Object.values(own?.luns ?? {}).flat();
    for (const volid of this.covered) if (!listed.includes(volid)) this.covered.delete(volid);
    if (storages.length === 0 && registrations.size === 0) return;
    if (locks.holder(reservationLock) !== undefined) return this.registered.forget(own?.testedLun ?? '');
    const luns = readSanDevices();
    // A LUN stays reserved while any node has the option or relies on the fence. A locked-out node does until it returns.
    const wanted = new Set([
      ...allStorages(this.services).flatMap(
        (config) => (usesReservations(config) && baseLunOf(config, luns)?.wwid) || [],
      ),
      ...[...registrations].flatMap(([node, { luns: volumes, testedLun }]) => [
        ...Object.keys(volumes).filter((wwid) => volumes[wwid]?.length),
        ...(node !== settings.node && testedLun ? [testedLun] : []),
      ]),
    ]);
    const errors: unknown[] = [];
    for (const lun of luns) {
      const work = async () => {
        if (wanted.has(lun.wwid)) await this.keep(lun, luns);
        else if (own?.luns[lun.wwid]) await this.withdraw(lun);
      };
      await work().catch((error: unknown) => errors.push(error));
    }
    // After a reboot, the node lists volumes of a LUN that it may not be connected to.
    for (const wwid of Object.keys(own?.luns ?? {}))
      if (own?.luns[wwid]?.length && !luns.some((lun) => lun.wwid === wwid)) await this.list(wwid, []);
    if (own?.testedLun) await this.update(({ testedLun: _ended, ...rest }) => rest);
    if (errors.length > 0) throw errors[0];
  }

  private async keep(lun: SanDevice, luns: readonly SanDevice[]): Promise<void> {
    const { wwid } = lun;
    const key = keyOf(this.services.settings.node);
    // The list comes first, because the array may not respond.
    if (this.listedOn(wwid)) await this.reconcileList(wwid, luns);
    const missing = await this.registered.findUnregistered(lun, key);
    if (missing.length > 0) {
      const listed = this.listedOn(wwid) ?? [];
      const open = listed.filter(await openVolumeLookup(this.services, listed));
      // The queued writes of a guest that has left must still be rejected.
      if ((await this.uncover(open)).length < open.length) return;
      for (const volid of listed) this.covered.delete(volid);
      this.mayBeRegistering = true;
      for (const path of missing) await path.register(key);
      this.services.log.info({ wwid, paths: missing.map(({ device }) => device) }, 'registered with a LUN');
      await this.registered.findUnregistered(lun, key);
    }
    if (!this.listedOn(wwid)) await this.list(wwid, []);
  }

  /** Lists and covers the volumes of the running HA guests. Any other volume stays listed while it may have writes. */
  private async reconcileList(wwid: string, luns: readonly SanDevice[]): Promise<void> {
    const listed = this.listedOn(wwid) ?? [];
    const wanted = this.coverableVolumes(wwid, luns);
    const others = listed.filter((volid) => !wanted.includes(volid));
    for (const volid of others) this.covered.delete(volid);
    const open = others.filter(await openVolumeLookup(this.services, others));
    const released = await this.uncover(open);
    const next = [...wanted, ...open.filter((volid) => !released.includes(volid))].sort();
    if (next.join() !== listed.join()) await this.list(wwid, next);
    this.mayBeRegistering &&= isRegistering();
    if (!this.mayBeRegistering) for (const volid of wanted) this.covered.add(volid);
  }

  private coverableVolumes(wwid: string, luns: readonly SanDevice[]): string[] {
    const { services } = this;
    const managed = haGuests(services.store);
    const storages = enabledStorages(services).filter(usesReservations);
    const isAttachedElsewhere = attachedElsewhereLookup(services);
    return this.localVolumes()
      .filter(
        ({ vmid, volid }) =>
          managed.has(vmid) &&
          storages.some(({ storage }) => volid.startsWith(`${storage}:`)) &&
          // The volume group may have been extended to another LUN.
          lunsOfVolume(services, volid, luns)
            .map((lun) => lun.wwid)
            .join() === wwid &&
          !isAttachedElsewhere(vmid, volid),
      )
      .map(({ volid }) => volid);
  }

  /** Returns the disks of the guests that run on this node and belong to it. */
  private localVolumes(): { vmid: number; volid: string }[] {
    const { store, paths, settings } = this.services;
    return Object.values(guestDrivers)
      .flatMap(({ lifecycle }) => lifecycle.runningVmids(paths))
      .filter((vmid) => guestOwner(store, vmid)?.node === settings.node)
      .flatMap((vmid) => {
        try {
          return loadGuest(this.services, vmid)
            .disks()
            .map(({ volid }) => ({ vmid, volid }));
        } catch {
          // The guest has the method `reset`, and its volumes stay listed while they are open.
          return [];
        }
      });
  }

  /**
   * Gives the guests of the volumes the method `reset`. Returns the volumes whose guests still belong to this node
   * afterwards, because only their writes are valid. Rejects without a quorum, or if the guests are frozen.
   */
  private async uncover(volumes: readonly string[]): Promise<string[]> {
    const { store, paths, membership } = this.services;
    const usersOf = () => this.localVolumes().filter(({ volid }) => volumes.includes(volid));
    const users = usersOf();
    if (users.length === 0) return [];
    for (const volid of volumes) this.covered.delete(volid);
    for (const { vmid } of users) if (haGuests(store).has(vmid)) await announceMethod(paths, vmid, 'reset');
    await membership.catchUp();
    const announced = usersOf().filter(({ vmid }) => users.some((user) => user.vmid === vmid));
    return volumes.filter((volid) => announced.some((user) => user.volid === volid));
  }

  private async withdraw(lun: SanDevice): Promise<void> {
    const { store, settings, membership } = this.services;
    // The release would let a locked-out node write again, so the local copy of the registrations must be current.
    await membership.catchUp();
    if ([...readRegistrations(store).values()].some(({ luns }) => luns[lun.wwid]?.length)) return;
    await this.registered.withdraw(lun, keyOf(settings.node));
    await this.update(({ luns: { [lun.wwid]: _withdrawn, ...luns }, ...rest }) => ({ ...rest, luns }));
  }

  private listedOn(wwid: string): readonly string[] | undefined {
    return catalog.sanRegistration.read(this.services.store, this.services.settings.node)?.luns[wwid];
  }

  private list(wwid: string, volumes: string[]): Promise<void> {
    return this.update((own) => ({ ...own, luns: { ...own.luns, [wwid]: volumes } }));
  }

  private async update(edit: (own: Registration) => Registration): Promise<void> {
    const { store, settings } = this.services;
    const key = keyOf(settings.node);
    await catalog.sanRegistration.update(store, [settings.node], (own = { key, luns: {} }) => {
      const next = edit(own);
      return Object.keys(next.luns).length > 0 || next.testedLun ? next : null;
    });
  }
}
