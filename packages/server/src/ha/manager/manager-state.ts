/** The manager's settings, and what it remembers between rounds. */

/** In-memory state that the manager keeps between rounds. Times are values of `env.now()`. */
export interface ManagerMemory {
  /** Time at which each node was first seen offline. */
  readonly offlineSince: Map<string, number>;
  /** Time since which each fenced node with frozen services no longer announces a restart. */
  readonly unannouncedSince: Map<string, number>;
  /** Time at which the move or stop of each service failed. */
  readonly failedMoves: Map<string, number>;
  /** Time since which each service could start on another node, but not on its own. */
  readonly stalledSince: Map<string, number>;
  /** Last message logged for each service that cannot make progress. */
  readonly waiting: Map<string, string>;
  /** Time since which the load has been imbalanced. */
  imbalancedSince: number | undefined;
}

/** All values are in seconds. */
export interface ManagerOptions {
  /**
   * Time a node must be silent before its services are marked for fencing. Safety depends only on `isFenced`,
   * not on this delay.
   */
  readonly fenceDelay: number;
  /** Delay before retrying a failed move that the manager itself ordered. */
  readonly moveRetry: number;
  /** Time for which a node may be unable to begin a start before another node is tried. */
  readonly stallTime: number;
  /** Time for which the services of a node wait for it after a shutdown of the whole cluster. */
  readonly coldStartTime: number;
  /** Time after the return of the quorum for which services wait for a node that is still missing. */
  readonly graceTime: number;
  /**
   * Time after a node's failure for which a disarm waits until the node's services have been recovered. A
   * disabled service waits this long for the node to be fenced.
   */
  readonly disarmWaitTime: number;
  /**
   * Length of one balancing round. The option `ha-auto-rebalance-hold-duration` is counted in these rounds.
   */
  readonly balanceRound: number;
}
