/** Applies the option `restart`. Outages are stored in files, so restarts continue after a restart of the daemon. */
import { backoffMs } from '@ryokan/api/util/backoff.ts';

/** The delay doubles with each restart that does not last. */
const backoff = { firstMs: 1000, maxMs: 300_000 };
/** A container that has run this long starts again with the shortest delay. */
const stableMs = 60_000;

export interface RestartEnvironment {
  /** Monotonic time in ms. */
  now(): number;
  /** Returns the containers that have an outage and a restart policy. */
  wanted(): readonly number[];
  /** True while another operation, such as a backup, has the container. */
  isBusy(vmid: number): boolean;
  /** Resolves when the start has ended, whether or not it has succeeded. */
  start(vmid: number): Promise<void>;
}

interface Attempts {
  count: number;
  endedAt: number;
  dueAt?: number | undefined;
  isStarting?: boolean;
}

export class Restarts {
  private readonly attempts = new Map<number, Attempts>();

  constructor(private readonly env: RestartEnvironment) {}

  /** Starts the containers that are due, without waiting for them. */
  round(): void {
    const now = this.env.now();
    const wanted = this.env.wanted();
    for (const [vmid, state] of this.attempts) {
      if (state.isStarting || wanted.includes(vmid)) continue;
      state.dueAt = undefined;
      if (now - state.endedAt >= stableMs) this.attempts.delete(vmid);
    }
    for (const vmid of wanted) {
      const state = this.attempts.get(vmid) ?? { count: 0, endedAt: now };
      this.attempts.set(vmid, state);
      if (state.isStarting) continue;
      state.dueAt ??= now + backoffMs(backoff, state.count);
      if (now >= state.dueAt && !this.env.isBusy(vmid)) void this.restart(vmid, state);
    }
  }

  private async restart(vmid: number, state: Attempts): Promise<void> {
    state.isStarting = true;
    await this.env.start(vmid);
    this.attempts.set(vmid, { count: state.count + 1, endedAt: this.env.now() });
  }
}
