/** Shared by the benchmarks that move data: a node with a scratch folder, test data, timing and comparisons. */
import { mkdtemp, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { minIoThreadBackupQemu } from '@ryokan/api/schema/qemu-drive.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { withNewImage } from '@ryokan/server/storage/images/image-writer.ts';
import type { ApiSession } from '../../test/support/node/api-session.ts';
import { startNode, type TestNode } from '../../test/support/node/node.ts';
import { sleep } from '../../test/support/node/wait.ts';
import {
  asRatio,
  type BenchContext,
  CannotMeasure,
  type Measured,
  pairwise,
  type RowLabel,
  spread,
} from './figure.ts';
import type { Pair } from './side-by-side.ts';
import { addBusyboxTemplate } from './storages.ts';
import { TaskEnds } from './task-ends.ts';

export interface DataBench extends BenchContext {
  readonly node: TestNode;
  readonly admin: ApiSession;
  readonly ends: TaskEnds;
  /** Scratch folder. Storages are not allowed inside the node's data directory. */
  readonly folder: string;
}

export async function withDataBench<T>(
  { note }: BenchContext,
  work: (bench: DataBench) => Promise<T>,
  checkout?: string,
): Promise<T> {
  const node = await startNode({ name: 'bench', ...(checkout && { checkout }) });
  const folder = await mkdtemp('/var/tmp/ryokan-bench-');
  let ends: TaskEnds | undefined;
  try {
    const admin = await node.admin();
    ends = await TaskEnds.open(admin, node.url);
    return await work({ node, admin, ends, folder, note });
  } finally {
    ends?.close();
    await node.stop();
    await rm(folder, { recursive: true });
  }
}

/** Like `withDataBench`, with a node of each checkout. */
export const withDataBenches = <T>(
  context: BenchContext,
  checkouts: Pair<string>,
  work: (benches: Pair<DataBench>) => Promise<T>,
): Promise<T> =>
  withDataBench(
    context,
    (present) => withDataBench(context, (earlier) => work({ present, earlier }), checkouts.earlier),
    checkouts.present,
  );

/** Returns the comma-separated numbers in an environment variable. */
export function numbersFromEnv(name: string, defaults: readonly number[]): readonly number[] {
  const numbers = process.env[name]?.split(',').map(Number) ?? defaults;
  if (numbers.every((number) => Number.isInteger(number) && number > 0)) return numbers;
  throw new Error(`${name} must be a list of positive integers`);
}

export const numberFromEnv = (name: string, fallback: number): number =>
  Math.max(...numbersFromEnv(name, [fallback]));

export const roundCount = (fallback = 3): number => numberFromEnv('RYOKAN_BENCH_ROUNDS', fallback);

/** Options for programs that process all the data of a benchmark. */
export const longRun = { timeout: 3_600_000 };

/**
 * Returns the duration of `work` in ms. It first flushes the writes of earlier steps, and lets the node load a spare
 * worker.
 */
export async function timed(work: () => Promise<unknown>): Promise<number> {
  await Promise.all([run('sync', [], longRun), sleep(1000)]);
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

/** Returns the error if the other program is missing, too old or fails, so that only its own comparisons are lost. */
export const tryPeer = <T>(work: () => Promise<T>): Promise<T | ExecError> =>
  work().catch((error: unknown) => (error instanceof ExecError ? error : Promise.reject(error)));

/** Collects the durations of Ryokan and of a raw tool, one pair per round. */
export class Comparison {
  private readonly ours: number[] = [];
  private readonly raw: number[] = [];
  private failure: ExecError | undefined;

  /** `minSpeed` is the target, as a multiple of the raw tool's speed. */
  constructor(
    private readonly name: string,
    private readonly minSpeed: number,
    private readonly row?: RowLabel,
  ) {}

  add(oursMs: number, rawMs: number | ExecError): void {
    this.ours.push(oursMs);
    if (rawMs instanceof ExecError) this.failure ??= rawMs;
    else this.raw.push(rawMs);
  }

  figure(): Measured {
    const { name, minSpeed, ours, raw, row, failure } = this;
    const alone = { name, unit: 'ms', ours: spread(ours), row };
    if (failure) return { ...alone, comparison: `none: ${failure.message.slice(0, 80)}` };
    const speed = pairwise(ours, raw, (a, b) => b / a);
    const target = { text: `at least ×${minSpeed} its speed`, met: speed >= minSpeed };
    return { ...alone, raw: spread(raw), comparison: asRatio(speed), target };
  }
}

/** Writes a file with realistic data (programs and libraries from /usr), and returns its path. */
export async function writeSampleData({ folder }: DataBench, mib: number): Promise<string> {
  const path = join(folder, 'sample');
  const args = ['--create', '--file=-', '--sparse', '/usr/lib', '/usr/bin', '/usr/share'];
  const script = `tar "$@" 2>/dev/null | dd "of=$0" bs=1M count=${mib} iflag=fullblock status=none`;
  await run('bash', ['-c', script, path, ...args], longRun);
  if ((await stat(path)).size < mib * 1024 ** 2) throw new CannotMeasure(`/usr has less than ${mib} MiB`);
  return path;
}

/** The wizard's default on a directory storage is qcow2. */
export const diskFormat = process.env.RYOKAN_BENCH_FORMAT === 'raw' ? 'raw' : 'qcow2';

export const imageOf = ({ node }: DataBench, vmid: number): string =>
  join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.${diskFormat}`);

/** Creates a VM with the wizard's controller and disk, copies the file `data` to the disk, and returns its path. */
export async function createVm(
  bench: DataBench,
  vmid: number,
  data: string,
  params: Record<string, string | number> = {},
): Promise<string> {
  const { node, admin, ends } = bench;
  const machines = await admin.get<{ version: string }[]>(`${node.path}/capabilities/qemu/machines`);
  const ioThread = machines.some(({ version }) => Number.parseInt(version, 10) >= minIoThreadBackupQemu);
  // The other programs read all holes of a raw file, so a large one would only measure that.
  const gib = diskFormat === 'raw' ? 5 : 32;
  const scsi0 = `local:${gib},format=${diskFormat},discard=on,iothread=${Number(ioThread)},ssd=1`;
  await ends.run('POST', `${node.path}/qemu`, { vmid, scsihw: 'virtio-scsi-single', scsi0, ...params });
  const image = imageOf(bench, vmid);
  await run('qemu-img', ['convert', '-n', '-S', '0', '-f', 'raw', '-O', diskFormat, data, image], longRun);
  return image;
}

/** Repeats the data of `createVm` on the disk. Each copy is shifted by one more page, so that no chunk occurs twice. */
export async function appendCopies(filename: string, sample: string, copies: number): Promise<void> {
  const image = { source: { driver: 'file', filename }, format: diskFormat } as const;
  const options = { name: filename, run: '', signal: new AbortController().signal, undo() {} };
  const data = await readFile(sample);
  await withNewImage(image, true, options, async (disk) => {
    for (let copy = 1; copy <= copies; copy++) await disk.write(copy * (data.length + 4096), data);
  });
}

export async function assertSameImage(first: string, second: string): Promise<void> {
  await run('qemu-img', ['compare', '-U', first, second], longRun);
}

/** Returns the volume IDs of a guest's backups, oldest first. */
export async function backupsOf(
  { admin, node }: DataBench,
  storage: string,
  vmid: number,
): Promise<string[]> {
  const found = await admin.call<{ volid: string }[]>('GET', `${node.path}/storage/${storage}/content`, {
    vmid,
  });
  return found.map(({ volid }) => volid).sort();
}

/** Creates a container with the wizard's defaults. Its disk is larger than that only if `minGib` requires it. */
export async function createContainer(
  { node, ends }: DataBench,
  vmid: number,
  minGib: number,
): Promise<void> {
  await addBusyboxTemplate(node.dataDir);
  const ostemplate = 'local:vztmpl/busybox.tar.gz';
  await ends.run('POST', `${node.path}/lxc`, {
    vmid,
    ostemplate,
    rootfs: `local:${Math.max(8, minGib)}`,
    unprivileged: 1,
    features: 'nesting=1',
  });
}

/** Mounts a stopped container with `pct mount` and passes the mount point to `work`. */
export async function withContainerRoot<T>(
  { node }: DataBench,
  vmid: number,
  work: (root: string) => Promise<T>,
): Promise<T> {
  const { stdout } = await node.cli('pct', 'mount', String(vmid));
  try {
    const [, root] = stdout.split("'");
    if (!root) throw new Error(`pct mount printed no path: ${stdout}`);
    return await work(root);
  } finally {
    await node.cliWith(longRun, 'pct', 'unmount', String(vmid));
  }
}

/** Returns a checksum of the names, metadata and contents of the files in a container's /data. */
export async function dataChecksum(root: string): Promise<string> {
  const script =
    'set -o pipefail; tar --create --record-size=64K --sort=name --numeric-owner -C "$0" data | cksum';
  return (await run('bash', ['-c', script, root], longRun)).stdout;
}

export const containerChecksum = (bench: DataBench, vmid: number): Promise<string> =>
  withContainerRoot(bench, vmid, dataChecksum);
