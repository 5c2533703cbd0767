/** Collects what this node offers to HA guests. The agent publishes it for the preflight on other nodes. */
import { readdirSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { totalmem } from 'node:os';
import { type AnyText, withTexts } from '@ryokan/api/text.ts';
import { parseSections, sectionValue } from '../../config-store/documents/section-document.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { haGuests, resourcesPath } from '../../guests/core/ha-start.ts';
import { type Guest, loadGuest } from '../../guests/guest.ts';
import type { StartCheck } from '../../migration/preflight.ts';
import { isBridge } from '../../network/bridge.ts';
import { isOvsBridge } from '../../network/open-vswitch.ts';
import { isReadyForGuests } from '../../storage/activation/readiness.ts';
import { isForNode, isOn } from '../../storage/storage-config.ts';
import { devicePathsOf, snippetsOf, storagesOf, withPendingChanges } from '../preflight.ts';
import type { NodeReadiness } from '../status.ts';
import { startChecks } from './start-checks.ts';

const probeIntervalMs = 5000;
/** Network devices of single guests. They come and go with the guests and cannot be used as bridges. */
const guestDevice = /^(?:tap|veth|fwbr|fwln|fwpr)\d/;

export class ReadinessProbe {
  /** Storages, snippets and container devices whose last probe failed. */
  private readonly unavailable = new Set<string>();
  private readonly refusals = new Map<string, AnyText>();
  private readonly probing = new Set<string>();
  private probedAt = Number.NEGATIVE_INFINITY;

  constructor(private readonly services: GuestServices) {}

  /** Returns the latest results and starts new probes in the background if they are due. */
  current(problem: AnyText | undefined): NodeReadiness {
    if (performance.now() - this.probedAt >= probeIntervalMs) this.probeAll();
    const devices = readdirSync('/sys/class/net').filter((name) => !guestDevice.test(name));
    const refusals = [...this.refusals].map(([name, reason]) => [name, withTexts({ reason })] as const);
    return {
      ...withTexts({ problem }),
      memory: totalmem(),
      bridges: devices.filter((name) => isBridge(name) || isOvsBridge(name)).sort(),
      unavailable: [...this.unavailable].sort(),
      ...(refusals.length > 0 ? { refusals: Object.fromEntries(refusals) } : {}),
    };
  }

  private probeAll(): void {
    this.probedAt = performance.now();
    const probes = new Map([...haGuests(this.services.store).keys()].flatMap((vmid) => this.probesOf(vmid)));
    for (const name of this.unavailable) if (!probes.has(name)) this.unavailable.delete(name);
    // Each probe runs on its own, so that a hung storage does not delay the results of the others.
    for (const [name, probe] of probes) if (!this.probing.has(name)) void this.run(name, probe);
    const checks = new Map(this.startChecks().map((check) => [check.name, check]));
    for (const name of this.refusals.keys()) if (!checks.has(name)) this.refusals.delete(name);
    for (const check of checks.values()) if (!this.probing.has(check.name)) void this.runCheck(check);
  }

  /** Skips the guests that are meant to be stopped, because they move without a start. */
  private startChecks(): StartCheck[] {
    const { store } = this.services;
    const guests = haGuests(store);
    return parseSections(store.get(resourcesPath)?.text ?? '').flatMap((section) => {
      const isStopped = ['stopped', 'disabled'].includes(sectionValue(section, 'state') ?? '');
      if (isStopped || !guests.has(Number(section.id))) return [];
      try {
        const guest = loadGuest(this.services, Number(section.id));
        return [guest, withPendingChanges(guest) ?? []].flat().flatMap(startChecks);
      } catch {
        // The preflight reads the same config and reports the error.
        return [];
      }
    });
  }

  private async runCheck({ name, run }: StartCheck): Promise<void> {
    this.probing.add(name);
    // A check without a result must not prevent a failover.
    const reason = await run(this.services).catch(() => undefined);
    if (reason === undefined) this.refusals.delete(name);
    else this.refusals.set(name, reason);
    this.probing.delete(name);
  }

  private probesOf(vmid: number): (readonly [string, () => Promise<boolean>])[] {
    const { storage, settings } = this.services;
    const isEnabled = (name: string) => {
      const config = storage.config(name);
      return isForNode(config, settings.node) && !isOn(config.properties.disable);
    };
    const probesFor = (guest: Guest) => [
      ...storagesOf(guest)
        .filter(isEnabled)
        .map((name) => [name, () => isReadyForGuests(storage, name)] as const),
      ...snippetsOf(guest).map((volid) => [volid, () => storage.info(volid).then(() => true)] as const),
      ...devicePathsOf(guest).map((path) => [path, () => access(path).then(() => true)] as const),
    ];
    try {
      const guest = loadGuest(this.services, vmid);
      return [guest, withPendingChanges(guest) ?? []].flat().flatMap(probesFor);
    } catch {
      // The preflight reads the same config and reports the error.
      return [];
    }
  }

  private async run(name: string, probe: () => Promise<boolean>): Promise<void> {
    this.probing.add(name);
    if (await probe().catch(() => false)) this.unavailable.delete(name);
    else this.unavailable.add(name);
    this.probing.delete(name);
  }
}
