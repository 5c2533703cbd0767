/** Kills processes of a node to simulate crashes. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { signal } from '../../support/node/signal.ts';
import type { Random } from '../fuzz/random.ts';
import type { SoakContext } from './workloads.ts';

const kinds = ['daemon', 'gateway', 'worker', 'worker', 'guest'] as const;

/** Kills a random process and returns a description of it. The node may be down afterward. */
export async function killRandomProcess(place: SoakContext, random: Random): Promise<string> {
  const kind = random.pick(kinds);
  const daemon = await place.node.daemonPid();
  if (kind === 'guest') return killGuest(place, random);
  const pid = kind === 'daemon' ? daemon : await childOf(daemon, programs[kind]);
  if (pid === undefined) return `no ${kind} there`;
  signal(pid, 'SIGKILL');
  return kind;
}

/** Patterns that match the command line of each process. Workers set their own process title. */
const programs = { gateway: /\/gateway\.mjs/, worker: /^ryokan-worker|\/worker\.js/ } as const;

async function childOf(parent: number, program: RegExp): Promise<number | undefined> {
  const children = await readFile(`/proc/${parent}/task/${parent}/children`, 'utf8').catch(() => '');
  for (const pid of children.trim().split(' ').filter(Boolean).map(Number)) {
    const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (program.test(command)) return pid;
  }
  return undefined;
}

async function killGuest({ node, facts }: SoakContext, random: Random): Promise<string> {
  const files = await readdir(join(node.dataDir, 'run/qemu')).catch(() => []);
  const running = files.flatMap((name) => /^(\d+)\.pid$/.exec(name)?.[1] ?? []).map(Number);
  if (running.length === 0) return 'no guest there';
  const vmid = random.pick(running);
  const pid = await node.guestPid(vmid);
  if (pid === undefined) return 'no guest there';
  facts.allow(`power qemu ${vmid}`, 'absent');
  signal(pid, 'SIGKILL');
  return `guest ${vmid}`;
}
