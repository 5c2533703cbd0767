/**
 * Tracks whether the HA agents are running. Heartbeats do not show that, because the guard process sends
 * them even while the daemon is down. Times are seconds on this node's monotonic clock.
 */

/** An agent rewrites its status every 10 s. */
const maxSilenceSeconds = 20;

interface Seen {
  readonly revision: number;
  readonly changedAt: number;
  readonly isConnected: boolean;
  /** True if the connection to the daemon was lost after the agent last wrote its status. */
  readonly isGone: boolean;
}

export class AgentLiveness {
  private readonly seen = new Map<string, Seen>();

  /** Records the revision of a node's agent status, and whether this node is connected to its daemon. */
  observe(node: string, revision: number, isConnected: boolean, now: number): void {
    const before = this.seen.get(node);
    const isSilent = before?.revision === revision;
    this.seen.set(node, {
      revision,
      changedAt: isSilent ? before.changedAt : now,
      isConnected,
      // An agent that keeps writing is alive, even if this node cannot reach its daemon.
      isGone: isSilent && !isConnected && (before.isConnected || before.isGone),
    });
  }

  /** Forgets all observations. Call this while agents cannot write, for example without quorum. */
  reset(): void {
    this.seen.clear();
  }

  isDown(node: string, now: number): boolean {
    const seen = this.seen.get(node);
    return seen !== undefined && (seen.isGone || now - seen.changedAt > maxSilenceSeconds);
  }
}
