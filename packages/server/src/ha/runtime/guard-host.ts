/** Connects `Protection` to this node's guard process, config store and guests. */
import { messageOf } from '@ryokan/api/errors.ts';
import {
  abandonFrozenGuests,
  endGuard,
  type FenceMethod,
  type GuardStatus,
  guardStatus,
  isGuardOutdated,
  isGuardRunning,
  setGuardedGuests,
  startGuard,
  wasFencedInThisBoot,
} from '../../cluster/fencing/guard.ts';
import { limits } from '../../cluster/fencing/keys.ts';
import { type HeartbeatSettings, heartbeatSettings } from '../../cluster/fencing/settings.ts';
import { addressesOf, readMembers, votersOf } from '../../cluster/members-document.ts';
import { quorumLoss } from '../../cluster/quorum.ts';
import { guestOwner, requireGuestOwner } from '../../guests/core/guest-store.ts';
import { beginEpoch, haGuests } from '../../guests/core/ha-start.ts';
import { attachedElsewhereLookup } from '../../guests/core/snapshots/shared-disks.ts';
import { isGuestRunning } from '../../guests/drivers.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { requireWatchdog } from '../../host/hardware/watchdog.ts';
import { guestLockName } from '../../tasks/locks.ts';
import { acceptSingleLink, assertSecondLink, hasOneLink } from '../single-link.ts';
import { fenceMethod, readKernelClients, resetDeadlineSeconds } from './fence-method.ts';
import { abortHeldMounts } from './held-mounts.ts';
import type { GuardHost } from './protection.ts';
import { isSelfContained } from './self-contained.ts';
import type { HaRuntimeServices } from './services.ts';
import { assertWatchdogTested, isLabWatchdog, watchdogSeconds } from './watchdog-test.ts';

export class LocalGuardHost implements GuardHost {
  readonly node: string;
  /** The HA guests that run here and cannot be frozen, by VMID. */
  unfreezable: Readonly<Record<string, FenceMethod>> = {};
  /** Whether an HA guest with the method `hold` runs here. */
  hasGuestsOnNfs = false;
  private isAccepted = false;

  constructor(private readonly services: HaRuntimeServices) {
    this.node = services.settings.node;
  }

  isClustered = (): boolean => this.services.membership.members !== undefined;
  hasLostQuorum = (): boolean => quorumLoss(this.services.paths) !== undefined;

  haGuests(): number[] {
    const { store, membership } = this.services;
    // A node that leaves on its own request stops replicating first, so it still sees itself as a member. It
    // keeps its guests, and must end its guard before the cluster stops accepting its heartbeats.
    const isLeaving = membership.removed !== undefined && membership.members?.nodes[this.node] !== undefined;
    return isLeaving ? [] : [...haGuests(store).keys()];
  }

  isRunning = (vmid: number): boolean => isGuestRunning(this.services.paths, vmid);
  isOwner = (vmid: number): boolean => guestOwner(this.services.store, vmid)?.node === this.node;

  beginEpoch(vmid: number): Promise<boolean> {
    return beginEpoch(this.services, requireGuestOwner(this.services.store, vmid).type, vmid).then(
      () => true,
      () => false,
    );
  }

  isGuardRunning = (): boolean => isGuardRunning(this.services.paths);

  isGuardOutdated = (): boolean => isGuardOutdated(this.services.paths);

  wasFenced = (): boolean => wasFencedInThisBoot(this.services.paths);

  hasGuestTask(): boolean {
    const { store, locks } = this.services;
    return [...haGuests(store)].some(([vmid, type]) => locks.holder(guestLockName(type, vmid)) !== undefined);
  }

  canStartGuard(): Promise<boolean> {
    return this.usableWatchdog().then(
      () => true,
      () => false,
    );
  }

  async startGuard(): Promise<void> {
    const { paths, settings } = this.services;
    startGuard(paths, settings.controlGroup, await this.usableWatchdog());
  }

  /** Returns the path of the watchdog. Rejects if this node may not run HA guests. */
  private async usableWatchdog(): Promise<string> {
    const { store, settings } = this.services;
    const watchdog = await requireWatchdog(settings.watchdog);
    if (!(await isLabWatchdog(watchdog))) {
      assertWatchdogTested(this.services, watchdog);
      assertSecondLink(store);
    }
    return watchdog.path;
  }

  /** Writes the settings file, which the heartbeat process reads every second. */
  async updateEndpoints(): Promise<void> {
    const { membership, paths } = this.services;
    const link = this.isClustered() ? membership.link : { endpoints: [], connection: '' };
    // A node that is creating or restoring a cluster has members, but no endpoints yet.
    if (link.endpoints.length === 0 && readMembers(this.services.store)) return;
    const next: HeartbeatSettings = { node: this.node, ...link, ...this.rules() };
    const text = JSON.stringify(next);
    const file = heartbeatSettings(paths);
    if (readTextIfPresent(file) !== text) await writeFileAtomic(file, text, { mode: 0o600 });
  }

  private rules(): Pick<HeartbeatSettings, 'beat' | 'voters' | 'addresses'> {
    const { store, paths } = this.services;
    const members = readMembers(store);
    const beat = { deadline: limits.deadline, watchdog: watchdogSeconds(paths) };
    if (!members) return { beat };
    const needsReset = Object.values(this.unfreezable).includes('reset');
    return {
      beat: needsReset ? { ...beat, deadline: resetDeadlineSeconds(store) } : beat,
      voters: votersOf(members),
      addresses: Object.fromEntries(
        Object.entries(members.nodes).map(([name, node]) => [name, addressesOf(node)]),
      ),
    };
  }

  async setGuests(vmids: readonly number[]): Promise<void> {
    const { services } = this;
    if (!this.isClustered()) await abandonFrozenGuests(services.paths);
    const kernel = await readKernelClients(services.paths);
    const running = new Set(vmids.filter(this.isRunning));
    const isAttachedElsewhere = attachedElsewhereLookup(services);
    // A guest that arrives before the next round gets the method that is always safe.
    const methodOf = (vmid: number): FenceMethod =>
      running.has(vmid) || this.isOwner(vmid)
        ? fenceMethod(services, vmid, kernel, isAttachedElsewhere)
        : 'reset';
    const methods = new Map(vmids.map((vmid) => [vmid, methodOf(vmid)]));
    this.unfreezable = Object.fromEntries(
      [...methods].filter(([vmid, method]) => running.has(vmid) && (method === 'kill' || method === 'reset')),
    );
    this.hasGuestsOnNfs = [...running].some((vmid) => methods.get(vmid) === 'hold');
    await setGuardedGuests(
      services.paths,
      methods,
      (vmid) => running.has(vmid) && isSelfContained(services, vmid),
    );
  }

  async guardStatus(): Promise<GuardStatus | undefined> {
    const status = await guardStatus(this.services.paths);
    if (status?.phase === 'alive') await this.keepAcceptance();
    await abortHeldMounts(status);
    return status;
  }

  endGuard = (mode: 'fenced' | 'open'): Promise<boolean> => endGuard(this.services.paths, mode);

  warn(reason: string): void {
    this.services.log.warn({ reason }, 'HA guests cannot run on this node');
  }

  /**
   * If the cluster has a single network and the guard is already running, records that the single-network
   * risk is accepted. A cluster whose second network was removed then stays armed when its guards restart.
   */
  private async keepAcceptance(): Promise<void> {
    const { store, log } = this.services;
    if (this.isAccepted || !hasOneLink(store)) return;
    this.isAccepted = true;
    await acceptSingleLink(store, 'ha').catch((error: unknown) =>
      log.warn({ reason: messageOf(error) }, 'the single network was not noted as accepted'),
    );
  }
}
