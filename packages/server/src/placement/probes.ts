/** Verifies on this node the requirements that no other node can check. */
import { access } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { type AnyText, withTexts } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { volumeExists } from '../guests/core/owned-volumes.ts';
import { isReadyForGuests } from '../storage/core/activation/readiness.ts';
import type { ProbedRequirement } from './requirements.ts';

/** Whether the requirement is met, or the reason why a start check has failed. Undefined after an error. */
export type ProbeResult = boolean | AnyText | undefined;

export class Prober {
  private readonly running = new Map<string, Promise<ProbeResult>>();

  constructor(private readonly services: GuestServices) {}

  isRunning = (name: string): boolean => this.running.has(name);

  /** Joins a probe that is still running, so that a hung file system blocks only one thread. Never rejects. */
  run(need: ProbedRequirement): Promise<ProbeResult> {
    const result =
      this.running.get(need.name) ??
      this.probe(need)
        .catch(() => undefined)
        .finally(() => this.running.delete(need.name));
    this.running.set(need.name, result);
    return result;
  }

  /** Reports the results that are available within `timeoutMs`. */
  async report(needs: readonly ProbedRequirement[], timeoutMs = 2000) {
    const timeout = sleep(timeoutMs, undefined, { ref: false });
    const results = await Promise.all(
      needs.map(async (need) => [need.name, await Promise.race([this.run(need), timeout])] as const),
    );
    return {
      ...failuresIn(results),
      undetermined: results.flatMap(([name, result]) => (result === undefined ? [name] : [])),
    };
  }

  private async probe(need: ProbedRequirement): Promise<ProbeResult> {
    const { services } = this;
    if (need.kind === 'check') return (await need.run(services)) ?? true;
    if (need.kind === 'active-storage') return isReadyForGuests(services.storage, need.name);
    if (need.kind === 'snippet') return volumeExists(services, need.name);
    return access(need.name).then(
      () => true,
      ({ code }: NodeJS.ErrnoException) => (code === 'ENOENT' ? false : undefined),
    );
  }
}

/** Converts results by name to the members of a `NodeReport`. */
export function failuresIn(results: readonly (readonly [string, ProbeResult])[]) {
  const refusals = results.flatMap(([name, reason]) =>
    reason && reason !== true ? [[name, withTexts({ reason })] as const] : [],
  );
  return {
    unavailable: results.flatMap(([name, result]) => (result === false ? [name] : [])).sort(),
    ...(refusals.length > 0 ? { refusals: Object.fromEntries(refusals) } : {}),
  };
}
