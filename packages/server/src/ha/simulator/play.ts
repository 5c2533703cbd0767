/** Runs a scenario to completion and returns the final state of its services. */
import { execute } from './commands.ts';
import type { Scenario } from './scenario.ts';
import { Simulation } from './simulation.ts';
import { type Timing, type TimingName, timings } from './timing.ts';
import type { Faults, Log, LogLine } from './world.ts';

export interface Outcome {
  readonly sid: string;
  readonly state: string;
  readonly node: string;
  /** Nodes on which the guest is running. */
  readonly runs: readonly string[];
}

export interface PlayOptions {
  readonly timing: TimingName;
  readonly log: Log;
  readonly faults?: Partial<Faults>;
}

/** Simulated time of the first group of commands. */
const firstCommandTime = 20;

export async function play(scenario: Scenario, { timing, log, faults }: PlayOptions): Promise<Outcome[]> {
  const { nodes, documents, on, withoutNetwork, commands, locks, running } = scenario;
  const pace = timings[timing];
  const simulation = new Simulation({ documents, nodes, timing: pace, log, ...(faults ? { faults } : {}) });
  for (const node of on) simulation.power(node, true);
  for (const node of withoutNetwork) simulation.world.node(node).network = false;
  for (const [sid, lock] of locks) simulation.world.locks.set(sid, lock);
  for (const [sid, node] of running) simulation.world.run(sid, node);
  let time = firstCommandTime;
  let last = time;
  for (const group of commands) {
    await simulation.runUntil(time);
    last = time;
    time += pace.commands;
    for (const command of group) {
      simulation.world.log('info', 'cmdlist', `execute ${command}`);
      const { before, seconds = 0 } = execute(simulation, command) ?? {};
      if (before === 'group') time = last + afterDelay(seconds, pace);
      if (before !== 'command') continue;
      last += seconds;
      time += seconds;
      await simulation.runUntil(last);
    }
  }
  await simulation.runUntil(Math.max(time, last + pace.rest));
  simulation.world.log('info', 'hardware', 'exit simulation - done');
  return outcomes(simulation);
}

/**
 * Returns the time from a `delay` command to the next command group. As in the Proxmox VE simulator, the
 * usual interval between two groups starts only after the delay.
 */
const afterDelay = (seconds: number, { round, commands }: Timing): number =>
  Math.ceil(seconds / round) * round + commands - round;

export function outcomes({ world }: Simulation): Outcome[] {
  const { configuration, managerStatus } = world.documents;
  const isUnmanaged = managerStatus?.value.disarm?.mode === 'ignore';
  return [...configuration.services.values()].map(({ sid, node = '', state }) => ({
    sid,
    node,
    state:
      managerStatus?.value.service_status[sid]?.state ??
      (state === 'ignored' || isUnmanaged ? 'ignored' : 'queued'),
    runs: [...(world.running.get(sid) ?? [])],
  }));
}

const levels: Readonly<Record<LogLine['level'], string>> = { info: 'info', warning: 'warn', error: 'err' };

/** Formats a log line like the Proxmox VE simulator: `info    120    node1/crm: text`. */
export const formatLogLine = ({ time, level, source, text }: LogLine): string =>
  `${levels[level].padEnd(5)} ${String(Math.floor(time)).padStart(5)} ${source.padStart(12)}: ${text}`;
