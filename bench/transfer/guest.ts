/** The VM that the migration benchmarks move between the two nodes of a lab. */
import { mkdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { ApiSession } from '../../test/support/node/api-session.ts';
import { sleep } from '../../test/support/node/wait.ts';
import { createIdleVm, vmPath } from '../lib/idle-vm.ts';
import type { Lab } from '../lib/lab.ts';
import { TaskEnds } from '../lib/task-ends.ts';

export const vmid = 100;
/** Pause before each migration, in ms. The workers of the previous migration are reused, as when a node is drained. */
export const settleMs = 500;
/** Time in ms for the guest to leave its firmware. */
const bootMs = 3000;

/** Has the keys and sockets of the baselines, which the guest's QEMU must be able to open. */
export const baselineFolder = join(tmpdir(), 'ryokan-by-hand');

export interface Bench {
  readonly lab: Lab;
  readonly note: (line: string) => void;
  /** The node that runs the guest. Each migration swaps it with `target`. */
  source: LabNode;
  target: LabNode;
}

export const placeOf = ({ source }: Bench) => ({ node: source.name, vmid });

interface Guest {
  readonly memoryMib: number;
  readonly storage: string;
  readonly diskGib?: number;
  /** Runs before the guest starts. */
  readonly prepare?: () => Promise<void>;
}

export async function withGuest<T>(
  bench: Bench,
  { prepare, ...guest }: Guest,
  work: () => Promise<T>,
): Promise<T> {
  const { root } = bench.lab;
  await createIdleVm(root, { ...placeOf(bench), ...guest });
  mkdirSync(baselineFolder, { recursive: true });
  // QEMU gets the folders that `args` names.
  await root.call('PUT', `${vmPath(placeOf(bench))}/config`, {
    args: `-fw_cfg name=opt/bench,string=${baselineFolder}`,
  });
  await prepare?.();
  await root.run('POST', `${vmPath(placeOf(bench))}/status/start`);
  await sleep(bootMs);
  const result = await work();
  await root.run('POST', `${vmPath(placeOf(bench))}/status/stop`);
  await root.run('DELETE', vmPath(placeOf(bench)));
  return result;
}

type Params = Record<string, string | number>;

/** Returns the time in ms from the request to the source node until the end of the task. */
export async function timedTask(
  bench: Bench,
  path: string,
  params: Params,
  pauseMs = settleMs,
): Promise<number> {
  const url = bench.source.url ?? '';
  const admin = new ApiSession(url, bench.lab.root.headers);
  const ends = await TaskEnds.open(admin, url);
  try {
    await sleep(pauseMs);
    // Open the client's TLS connection before the measurement.
    await admin.get('/version');
    const startedAt = performance.now();
    return (await ends.run('POST', path, params)) - startedAt;
  } finally {
    ends.close();
    admin.close();
  }
}

export async function migrateByApi(bench: Bench, params: Params, pauseMs?: number): Promise<number> {
  const path = `${vmPath(placeOf(bench))}/migrate`;
  const ms = await timedTask(bench, path, { target: bench.target.name, ...params }, pauseMs);
  [bench.source, bench.target] = [bench.target, bench.source];
  return ms;
}
