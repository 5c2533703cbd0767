/** Collects what this node offers to HA guests. The agent publishes it for the preflight on other nodes. */

import { readdirSync } from 'node:fs';
import { totalmem } from 'node:os';
import { type AnyText, withTexts } from '@ryokan/api/text.ts';
import { parseSections, sectionValue } from '../../config-store/documents/section-document.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { haGuests, resourcesPath } from '../../guests/core/ha-start.ts';
import { type Guest, loadGuest } from '../../guests/guest.ts';
import { isBridge } from '../../network/bridge.ts';
import { isOvsBridge } from '../../network/open-vswitch.ts';
import type { ProbeResult } from '../../placement/probes.ts';
import { failuresIn, Prober } from '../../placement/probes.ts';
import type { ProbedRequirement } from '../../placement/requirements.ts';
import { checksOf, fileProbes, storageProbes, withPendingChanges } from '../../placement/requirements.ts';
import { isOnNode } from '../../placement/storages.ts';
import type { NodeReadiness } from '../status.ts';

const probeIntervalMs = 5000;
/** Network devices of single guests. They come and go with the guests and cannot be used as bridges. */
const guestDevice = /^(?:tap|veth|fwbr|fwln|fwpr)\d/;

export class ReadinessProbe {
  private readonly results = new Map<string, ProbeResult>();
  private readonly recoveryDelays = new Map<number, number>();
  private readonly prober: Prober;
  private probedAt = Number.NEGATIVE_INFINITY;

  constructor(private readonly services: GuestServices) {
    this.prober = new Prober(services);
  }

  /** Returns the latest results and starts new probes in the background if they are due. */
  current(problem: AnyText | undefined): NodeReadiness {
    if (performance.now() - this.probedAt >= probeIntervalMs) this.probeAll();
    const devices = readdirSync('/sys/class/net').filter((name) => !guestDevice.test(name));
    const delays = [...this.recoveryDelays];
    return {
      ...withTexts({ problem }),
      ...(delays.length > 0 ? { recoveryDelays: Object.fromEntries(delays) } : {}),
      memory: totalmem(),
      bridges: devices.filter((name) => isBridge(name) || isOvsBridge(name)).sort(),
      ...failuresIn([...this.results]),
    };
  }

  private probeAll(): void {
    this.probedAt = performance.now();
    this.readRecoveryDelays();
    const needs = new Map(this.requirements().map((need) => [need.name, need]));
    for (const name of this.results.keys()) if (!needs.has(name)) this.results.delete(name);
    // Each probe runs on its own, so that a hung storage does not delay the results of the others.
    for (const need of needs.values()) if (!this.prober.isRunning(need.name)) void this.run(need);
  }

  private readRecoveryDelays(): void {
    const { services } = this;
    this.recoveryDelays.clear();
    for (const vmid of haGuests(services.store).keys()) {
      try {
        const seconds = loadGuest(services, vmid).driver.lifecycle.recoveryDelaySeconds?.(
          services.paths,
          vmid,
        );
        if (seconds) this.recoveryDelays.set(vmid, seconds);
      } catch {
        // The preflight reads the same config and reports the error.
      }
    }
  }

  private async run(need: ProbedRequirement): Promise<void> {
    // A start fails on a storage or file that cannot be read. A check without a result must not prevent a failover.
    this.results.set(need.name, (await this.prober.run(need)) ?? need.kind === 'check');
  }

  private requirements(): ProbedRequirement[] {
    const { services } = this;
    const stopped = parseSections(services.store.get(resourcesPath)?.text ?? '')
      .filter((section) => ['stopped', 'disabled'].includes(sectionValue(section, 'state') ?? ''))
      .map(({ id }) => Number(id));
    const probesOf = (guest: Guest) => [
      ...storageProbes(guest).filter(({ name }) => isOnNode(services, name, services.settings.node)),
      ...fileProbes(guest),
      // A guest that is meant to be stopped moves without a start.
      ...(stopped.includes(guest.vmid) ? [] : checksOf(services, guest)),
    ];
    return [...haGuests(services.store).keys()].flatMap((vmid) => {
      try {
        const guest = loadGuest(services, vmid);
        return [guest, withPendingChanges(guest) ?? []].flat().flatMap(probesOf);
      } catch {
        // The preflight reads the same config and reports the error.
        return [];
      }
    });
  }
}
