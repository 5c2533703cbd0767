/** Timing parameters of a simulated cluster. All values are in seconds. */
import { type AgentOptions, defaultAgentOptions } from '../agent.ts';
import { defaultManagerOptions } from '../manager/manager.ts';
import type { ManagerOptions } from '../manager/manager-state.ts';

export interface Timing {
  /** Interval between two rounds of a node. */
  readonly round: number;
  /** Interval between the steps of a round, in which each node's manager and agent run in turn. */
  readonly step: number;
  /** Time without heartbeats after which the watchdog kills a node's HA guests. */
  readonly watchdog: number;
  /** Whether the watchdog kills only the HA guests or the whole node. */
  readonly watchdogEnds: 'guests' | 'node';
  /** Time without heartbeats after which other nodes consider the node fenced. */
  readonly proof: number;
  /** Expiry time of the manager lock, after which another node may take over. */
  readonly managerLock: number;
  /** Interval between two command groups of a scenario. */
  readonly commands: number;
  /** Time that the simulation keeps running after the last command group. */
  readonly rest: number;
  readonly manager: ManagerOptions;
  readonly agent: AgentOptions;
  /** Durations of starting, stopping and migrating a guest. */
  readonly start: number;
  readonly stop: number;
  readonly migrate: number;
  /** Time from power-on to a node's first round. */
  readonly boot: number;
}

/** Ryokan's timing. See docs/guide/failover.md. */
const ryokan: Timing = {
  round: 1,
  step: 0,
  watchdog: 9,
  watchdogEnds: 'guests',
  proof: 16,
  managerLock: 5,
  commands: 100,
  rest: 120,
  manager: defaultManagerOptions,
  agent: defaultAgentOptions,
  start: 2,
  stop: 2,
  migrate: 5,
  boot: 20,
};

/** Timing of Proxmox VE with 20-second rounds, which the published scenarios assume. */
const pve: Timing = {
  ...ryokan,
  round: 20,
  step: 1,
  watchdog: 60,
  watchdogEnds: 'node',
  proof: 120,
  managerLock: 120,
  rest: 600,
  manager: {
    ...defaultManagerOptions,
    fenceDelay: 60,
    graceTime: 0,
    stallTime: 120,
    disarmWaitTime: Number.POSITIVE_INFINITY,
    balanceRound: 20,
  },
  agent: { ...defaultAgentOptions, restartDelay: 0, targetTime: 120 },
  start: 1,
  stop: 1,
  migrate: 1,
  boot: 0,
};

export const timings = { pve, ryokan } as const;
export type TimingName = keyof typeof timings;
