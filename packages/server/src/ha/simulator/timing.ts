/** How fast a simulated cluster acts. All in seconds. */
import { type AgentOptions, defaultAgentOptions } from '../agent.ts';
import { defaultManagerOptions, type ManagerOptions } from '../manager/manager.ts';

export interface Timing {
  /** Between two rounds of a node. */
  readonly round: number;
  /** Between the steps of one round: manager and agent of each node, one after the other. */
  readonly step: number;
  /** Without heartbeats for so long, a node's HA guests are dead. */
  readonly watchdog: number;
  /** What the watchdog does: end the guests of HA, or the whole node. */
  readonly watchdogEnds: 'guests' | 'node';
  /** Silence that proves it to the others. */
  readonly proof: number;
  /** After which another node may become the manager. */
  readonly managerLock: number;
  /** Between two groups of commands of a scenario. */
  readonly commands: number;
  /** How long the run goes on after the last of them. */
  readonly rest: number;
  readonly manager: ManagerOptions;
  readonly agent: AgentOptions;
  /** What starts, stops and moves of guests take. */
  readonly start: number;
  readonly stop: number;
  readonly migrate: number;
  /** From power on to the first round of a node. */
  readonly boot: number;
}

/** That of Ryokan: see docs/guide/ha.md. */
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

/** That of Proxmox VE: rounds of 20 s, in which published scenarios are written. */
const pve: Timing = {
  ...ryokan,
  round: 20,
  step: 1,
  watchdog: 60,
  watchdogEnds: 'node',
  proof: 120,
  managerLock: 120,
  rest: 600,
  manager: { ...defaultManagerOptions, fenceDelay: 60, balanceRound: 20 },
  agent: { ...defaultAgentOptions, restartDelay: 0, targetTime: 120 },
  start: 1,
  stop: 1,
  migrate: 1,
  boot: 0,
};

export const timings = { pve, ryokan } as const;
export type TimingName = keyof typeof timings;
