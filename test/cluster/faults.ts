/**
 * Injects real faults into a `./ryokan lab` cluster: killed and paused processes, network partitions, a full
 * disk and power loss.
 */
import { join } from 'node:path';
import { addressOf, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { commandLine } from '../../packages/server/src/host/process/procfs.ts';
import type { Random } from '../stress/fuzz/random.ts';
import { processesOf } from '../support/cluster/machine-processes.ts';
import { projectRoot } from '../support/node/node.ts';
import { signal } from '../support/node/signal.ts';
import { sleep } from '../support/node/wait.ts';

export interface Fault {
  readonly name: string;
  /** Duration of the fault in seconds. */
  readonly durationSeconds: number;
  inject(): Promise<unknown>;
  /** Reverts the fault. Resolves once everything works again. */
  heal(): Promise<unknown>;
}

const programs = {
  daemon: /^ryokan-daemon|\/daemon\.js/,
  gateway: /\/gateway\.mjs/,
  guard: /\/ryokan-guard$/,
  etcd: /^etcd$|\/etcd$/,
} as const;
type Program = keyof typeof programs;

/** A lab node that faults are injected into from the host. */
export class Victim {
  readonly machine: Machine;

  constructor(
    readonly node: LabNode,
    folder: string,
  ) {
    this.machine = new Machine(node.name, folder);
  }

  get name(): string {
    return this.node.name;
  }

  /** Returns the host PIDs of the node's processes, optionally limited to one program. */
  processes(program?: Program): number[] {
    return processesOf(this.machine).filter((pid) => program === undefined || runsProgram(pid, program));
  }

  send(name: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT', program?: Program): void {
    for (const pid of this.processes(program)) signal(pid, name);
  }

  /** Restarts the daemon, as systemd would. */
  async up(): Promise<void> {
    await this.ryokan('up', '--detach');
  }

  /** Runs `./ryokan` on the node. */
  ryokan(...args: readonly string[]): Promise<string> {
    return this.machine.run(join(projectRoot, 'ryokan'), [...args, '--data', this.node.data], 120_000);
  }

  /** Drops all incoming packets from the given nodes until `restoreTraffic` is called. */
  async dropTrafficFrom(others: readonly Victim[]): Promise<void> {
    const rules = others.map(({ name }) => `add rule inet fault input ip saddr ${addressOf(name)} drop`);
    await this.nft([
      'add table inet fault',
      'add chain inet fault input { type filter hook input priority -300; }',
      ...rules,
    ]);
  }

  async restoreTraffic(): Promise<void> {
    await this.nft(['add table inet fault', 'delete table inet fault']);
  }

  /** Moves etcd's data to a full file system until `freeDiskSpace` is called. */
  async fillDisk(): Promise<void> {
    await this.moveEtcd(async (folder) => {
      await this.shell(
        'mv "$1" "$1.real" && mkdir -m 700 "$1" && mount -t tmpfs -o size=400m,mode=700 tmpfs "$1"',
        folder,
      );
      await this.shell(
        'cp -a "$1.real/." "$1" && { dd if=/dev/zero of="$1/filler" bs=1M 2>/dev/null || true; }',
        folder,
      );
    });
  }

  async freeDiskSpace(): Promise<void> {
    await this.shell('rm -f "$1/filler"', this.folder);
    // Wait for the node to restart etcd with its existing data.
    for (let i = 0; i < 150 && this.processes('etcd').length === 0; i++) await sleep(100);
    await this.moveEtcd((folder) =>
      this.shell(
        'rm -rf "$1.real" && cp -a "$1" "$1.real" && umount "$1" && rmdir "$1" && mv "$1.real" "$1"',
        folder,
      ),
    );
  }

  private get folder(): string {
    return join(this.node.data, 'etcd');
  }

  /**
   * Kills etcd and runs `work` on its data directory. The daemon is paused meanwhile, so that it cannot
   * restart etcd on partially moved data.
   */
  private async moveEtcd(work: (folder: string) => Promise<unknown>): Promise<void> {
    this.send('SIGSTOP', 'daemon');
    try {
      this.send('SIGKILL', 'etcd');
      while (this.processes('etcd').length > 0) await sleep(20);
      await work(this.folder);
    } finally {
      this.send('SIGCONT', 'daemon');
    }
  }

  private shell(script: string, argument: string): Promise<string> {
    return this.machine.run('sh', ['-c', script, 'sh', argument]);
  }

  private nft(commands: readonly string[]): Promise<string> {
    return this.machine.run('nft', [commands.join('; ')]);
  }
}

/**
 * Returns true if the process runs the given program. A Node.js program appears either as a script argument
 * or under its own process title.
 */
const runsProgram = (pid: number, program: Program): boolean =>
  commandLine(pid)
    .filter((word) => !word.startsWith('-'))
    .slice(0, 2)
    .some((word) => programs[program].test(word));

/**
 * Returns each kind of fault once, in random order and on random nodes. `pauseSeconds` is the duration of the
 * faults that pause processes.
 */
export function faultsFor(victims: readonly Victim[], random: Random, pauseSeconds: number): Fault[] {
  const shuffled = <T>(values: readonly T[]): T[] =>
    values
      .map((value) => ({ value, key: random.next() }))
      .sort((a, b) => a.key - b.key)
      .map(({ value }) => value);
  const kinds: readonly ((first: Victim, second: Victim, third: Victim) => Fault)[] = [
    (first) => ({
      name: `the daemon of ${first.name} is killed`,
      durationSeconds: 2,
      inject: async () => first.send('SIGKILL', 'daemon'),
      heal: () => first.up(),
    }),
    (first) => ({
      name: `etcd is killed on ${first.name}`,
      durationSeconds: 3,
      inject: async () => first.send('SIGKILL', 'etcd'),
      heal: () => waitForRestart(first, 'etcd'),
    }),
    (first, second) => ({
      name: `etcd is killed on ${first.name} and ${second.name}`,
      durationSeconds: 3,
      inject: async () => [first, second].map((each) => each.send('SIGKILL', 'etcd')),
      heal: () => Promise.all([first, second].map((each) => waitForRestart(each, 'etcd'))),
    }),
    (first) => ({
      name: `the gateway of ${first.name} is killed`,
      durationSeconds: 2,
      inject: async () => first.send('SIGKILL', 'gateway'),
      heal: () => waitForRestart(first, 'gateway'),
    }),
    (first) => ({
      name: `${first.name} loses its power`,
      durationSeconds: 3,
      inject: () => first.node.cutPower(),
      heal: () => first.node.start(),
    }),
    (first, second) => ({
      name: `the link between ${first.name} and ${second.name} is cut`,
      durationSeconds: 8,
      inject: () => Promise.all([first.dropTrafficFrom([second]), second.dropTrafficFrom([first])]),
      heal: () => Promise.all([first.restoreTraffic(), second.restoreTraffic()]),
    }),
    (first, second) => ({
      name: `${first.name} no longer hears ${second.name}, but is heard`,
      durationSeconds: 8,
      inject: () => first.dropTrafficFrom([second]),
      heal: () => first.restoreTraffic(),
    }),
    (first, second, third) => ({
      name: `${first.name} no longer hears anybody, but is heard`,
      durationSeconds: 8,
      inject: () => first.dropTrafficFrom([second, third]),
      heal: () => first.restoreTraffic(),
    }),
    (first) => ({
      name: `${first.name} is cut off from the majority`,
      durationSeconds: 10,
      inject: () => first.node.setCable('down'),
      heal: () => first.node.setCable('up'),
    }),
    (first, second, third) => ({
      name: 'all nodes are cut off from each other',
      durationSeconds: 8,
      inject: () => Promise.all([first, second, third].map(({ node }) => node.setCable('down'))),
      heal: () => Promise.all([first, second, third].map(({ node }) => node.setCable('up'))),
    }),
    (first) => ({
      name: `${first.name} stands still for ${pauseSeconds} s`,
      durationSeconds: pauseSeconds,
      inject: async () => first.send('SIGSTOP'),
      heal: async () => first.send('SIGCONT'),
    }),
    (first) => ({
      name: `etcd of ${first.name} stands still for ${pauseSeconds} s`,
      durationSeconds: pauseSeconds,
      inject: async () => first.send('SIGSTOP', 'etcd'),
      heal: async () => first.send('SIGCONT', 'etcd'),
    }),
    (first) => ({
      name: `the disk under etcd of ${first.name} is full`,
      durationSeconds: 8,
      inject: () => first.fillDisk(),
      heal: () => first.freeDiskSpace(),
    }),
  ];
  return shuffled(kinds).map((kind) => {
    const [first, second, third] = shuffled(victims) as [Victim, Victim, Victim];
    return kind(first, second, third);
  });
}

/** Waits for the node to restart the program without outside help. */
async function waitForRestart(victim: Victim, program: Program): Promise<void> {
  for (const end = Date.now() + 15_000; victim.processes(program).length === 0; await sleep(50))
    if (Date.now() > end) throw new Error(`${victim.name} does not start its ${program} again`);
}
