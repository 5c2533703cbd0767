/** Collects what this node offers to HA guests. The agent publishes it for the preflight on other nodes. */
import { existsSync, readdirSync } from 'node:fs';
import { totalmem } from 'node:os';
import { type AnyText, withTexts } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import { type Guest, loadGuest } from '../../guests/guest.ts';
import { isBridge } from '../../network/bridge.ts';
import { isOvsBridge } from '../../network/open-vswitch.ts';
import { isForNode, isOn } from '../../storage/storage-config.ts';
import { devicePathsOf, snippetsOf, storagesOf, withPendingChanges } from '../preflight.ts';
import type { NodeReadiness } from '../status.ts';

const probeIntervalMs = 5000;
/** Network devices of single guests. They come and go with the guests and cannot be used as bridges. */
const guestDevice = /^(?:tap|veth|fwbr|fwln|fwpr)\d/;

export class ReadinessProbe {
  /** Storages, snippets and container devices whose last probe failed. */
  private readonly unavailable = new Set<string>();
  private readonly probing = new Set<string>();
  private probedAt = Number.NEGATIVE_INFINITY;

  constructor(private readonly services: GuestServices) {}

  /** Returns the latest results and starts new probes in the background if they are due. */
  current(problem: AnyText | undefined): NodeReadiness {
    if (performance.now() - this.probedAt >= probeIntervalMs) this.probeAll();
    const devices = readdirSync('/sys/class/net').filter((name) => !guestDevice.test(name));
    return {
      ...withTexts({ problem }),
      memory: totalmem(),
      bridges: devices.filter((name) => isBridge(name) || isOvsBridge(name)).sort(),
      unavailable: [...this.unavailable].sort(),
    };
  }

  private probeAll(): void {
    this.probedAt = performance.now();
    const probes = new Map([...haGuests(this.services.store).keys()].flatMap((vmid) => this.probesOf(vmid)));
    for (const name of this.unavailable) if (!probes.has(name)) this.unavailable.delete(name);
    // Each probe runs on its own, so that a hung storage does not delay the results of the others.
    for (const [name, probe] of probes) if (!this.probing.has(name)) void this.run(name, probe);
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
        .map((name) => [name, async () => (await storage.summary(name)).active] as const),
      ...snippetsOf(guest).map((volid) => [volid, () => storage.info(volid).then(() => true)] as const),
      ...devicePathsOf(guest).map((path) => [path, async () => existsSync(path)] as const),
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
