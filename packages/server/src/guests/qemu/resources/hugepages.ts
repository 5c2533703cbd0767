/**
 * Provides huge pages for a VM's memory. Mounts hugetlbfs and grows the kernel's pool by the missing number
 * of pages while the VM runs. See Documentation/admin-guide/mm/hugetlbpage.rst in the kernel.
 */

import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { qemuNumaKeys } from '@ryokan/api/schema/qemu-config.ts';
import { numaFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent, recreateFile } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { vmMemoryMib } from '../command-line/context.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { optionOf } from '../config.ts';
import { qemuRunPaths } from '../run-paths.ts';
import type { VmStartContext } from './start-context.ts';

/** Page size in MiB. */
export type PageSize = 2 | 1024;

/**
 * Pages that were added to the pool for a VM. `node` is the host NUMA node, or undefined if the pages may
 * come from any node.
 */
export interface AllocatedHugepages {
  readonly size: PageSize;
  readonly node?: number;
  readonly count: number;
}

const mountFolder = '/run/ryokan-hugepages';
/** Returns the hugetlbfs mount point for a page size. */
export const hugepagesFolder = (size: PageSize): string => join(mountFolder, `${size * 1024}kB`);
/** File system type that statfs(2) reports for hugetlbfs. */
const hugetlbfsMagic = 0x958458f6;

/** Allocates the huge pages that the config requests. Runs during VM start, within `withHugepagesLock`. */
export async function hugepages(start: VmStartContext): Promise<Partial<QemuHost>> {
  const { config, services, vmid, context } = start;
  if (config.hugepages === undefined) return {};
  const needs = memoryByNode(start);
  const taken = allocateFirstAvailableSize(candidatePageSizes(config.hugepages, needs), needs);
  if (!config.keephugepages)
    recreateFile(qemuRunPaths(services.paths, vmid).hugepages, JSON.stringify(taken.added), 0o600);
  for (const { count } of taken.added)
    context.log(
      msg`[qemu.hugepagesTaken] allocated ${count} additional huge pages of ${taken.size} MiB on the node`,
    );
  return { hugepagePaths: { [taken.size]: await ensureMounted(taken.size, start.user) } };
}

/**
 * Required memory in MiB per host NUMA node. The key `undefined` is for memory that may come from any node.
 */
type MemoryPerNode = ReadonlyMap<number | undefined, number>;

function memoryByNode({ config }: Pick<VmStartContext, 'config'>): MemoryPerNode {
  const needs = new Map<number | undefined, number>();
  const add = (node: number | undefined, size: number) => needs.set(node, (needs.get(node) ?? 0) + size);
  const nodes = config.numa ? qemuNumaKeys.map((key) => optionOf(config, key, numaFields)) : [];
  for (const node of nodes) {
    if (!node?.memory) continue;
    // If several host nodes are listed, the kernel chooses among them.
    const single = /^\d+$/.test(node.hostnodes ?? '') ? Number(node.hostnodes) : undefined;
    add(single, node.memory);
  }
  if (needs.size === 0) add(undefined, vmMemoryMib(config));
  return needs;
}

/**
 * Returns the page sizes to try, in order of preference. Throws if the memory size is not a multiple of any
 * of them.
 */
export function candidatePageSizes(option: 'any' | '2' | '1024', needs: MemoryPerNode): PageSize[] {
  const sizes: PageSize[] = option === 'any' ? [1024, 2] : [option === '1024' ? 1024 : 2];
  const fitting = sizes.filter((size) => [...needs.values()].every((mib) => mib % size === 0));
  if (fitting.length > 0) return fitting;
  const total = [...needs.values()].reduce((sum, mib) => sum + mib, 0);
  throw new RyokanError(
    'parameter',
    msg`[qemu.hugepagesNotDivisible] hugepages: ${total} MiB is not a multiple of the page size ${sizes.at(-1) ?? 2} MiB. Change memory or hugepages`,
    { context: { key: 'hugepages' } },
  );
}

function allocateFirstAvailableSize(
  sizes: readonly PageSize[],
  needs: MemoryPerNode,
): { size: PageSize; added: AllocatedHugepages[] } {
  let last: unknown;
  for (const size of sizes) {
    try {
      return { size, added: allocateHugepages(size, needs) };
    } catch (error) {
      last = error;
    }
  }
  throw last;
}

/**
 * Allocates the missing pages, and rolls back if it cannot get all of them. Tests override the sysfs root
 * with `sys`.
 */
export function allocateHugepages(size: PageSize, needs: MemoryPerNode, sys = '/sys'): AllocatedHugepages[] {
  const added: AllocatedHugepages[] = [];
  // The system-wide pool includes the pools of the NUMA nodes, so it comes last and must cover their pages too.
  const pools = [...needs].filter(([node]) => node !== undefined);
  if (needs.has(undefined)) pools.push([undefined, [...needs.values()].reduce((sum, mib) => sum + mib, 0)]);
  try {
    for (const [node, mib] of pools) {
      const count = growPool(size, node, mib / size, sys);
      if (count > 0) added.push({ size, count, ...(node === undefined ? {} : { node }) });
    }
    return added;
  } catch (error) {
    releasePages(added, sys);
    throw error;
  }
}

const unsupportedSize = (size: PageSize) =>
  new RyokanError(
    'unsupported',
    msg`[qemu.noHugepagesOfSize] hugepages: the CPU or kernel of this node does not support huge pages of ${size} MiB`,
    {
      context: { key: 'hugepages' },
    },
  );

/** Throws if the node has no pool for any page size that the VM can use. Free pages are not counted. */
export function assertHugepagesSupported(config: VmStartContext['config']): void {
  if (config.hugepages === undefined) return;
  const needs = memoryByNode({ config });
  const sizes = candidatePageSizes(config.hugepages, needs);
  const hasPools = (size: PageSize) =>
    [...needs.keys()].every((node) => existsSync(poolFolder(size, node, '/sys')));
  if (!sizes.some(hasPools)) throw unsupportedSize(sizes.at(-1) ?? 2);
}

function growPool(size: PageSize, node: number | undefined, wanted: number, sys: string): number {
  const folder = poolFolder(size, node, sys);
  if (!existsSync(folder)) throw unsupportedSize(size);
  const free = read(folder, 'free_hugepages') - read(folder, 'resv_hugepages');
  const missing = wanted - free;
  if (missing <= 0) return 0;
  const before = read(folder, 'nr_hugepages');
  writeFileSync(join(folder, 'nr_hugepages'), String(before + missing));
  const got = read(folder, 'nr_hugepages') - before;
  if (got >= missing) return missing;
  writeFileSync(join(folder, 'nr_hugepages'), String(before));
  throw new RyokanError(
    'failed',
    msg`[qemu.tooFewHugepages] hugepages: the guest needs ${wanted} pages of ${size} MiB, but only ${free + got} are available: the memory of the node is in use or fragmented. Stop other guests, use smaller pages, or reserve pages at boot (kernel option hugepages=)`,
    { context: { key: 'hugepages' } },
  );
}

/** Returns huge pages to the kernel, except for pages that other processes have started to use. */
export function releasePages(pages: readonly AllocatedHugepages[], sys = '/sys'): void {
  for (const { size, node, count } of pages) {
    const folder = poolFolder(size, node, sys);
    if (!existsSync(folder)) continue;
    const free = read(folder, 'free_hugepages') - read(folder, 'resv_hugepages');
    const releasable = Math.min(count, Math.max(0, free));
    if (releasable > 0)
      writeFileSync(join(folder, 'nr_hugepages'), String(read(folder, 'nr_hugepages') - releasable));
  }
}

/**
 * Releases the pages allocated for a VM, unless `keephugepages` retains them for the next start. Idempotent.
 */
export function releaseHugepages(paths: DataPaths, vmid: number): void {
  const file = qemuRunPaths(paths, vmid).hugepages;
  const text = readTextIfPresent(file);
  if (text === undefined) return;
  rmSync(file, { force: true });
  releasePages(JSON.parse(text) as AllocatedHugepages[]);
}

/**
 * Returns the sysfs directory of the system-wide pool or of one NUMA node's pool. Only the system-wide pool
 * has `resv_hugepages`.
 */
function poolFolder(size: PageSize, node: number | undefined, sys: string): string {
  const name = `hugepages-${size * 1024}kB`;
  return node === undefined
    ? join(sys, 'kernel/mm/hugepages', name)
    : join(sys, 'devices/system/node', `node${node}`, 'hugepages', name);
}

function read(folder: string, file: string): number {
  const path = join(folder, file);
  return existsSync(path) ? Number(readFileSync(path, 'utf8').trim()) : 0;
}

/** Mounts hugetlbfs for a page size if necessary, makes `user` its owner and returns the mount point. */
async function ensureMounted(size: PageSize, user: VmStartContext['user']): Promise<string> {
  const folder = hugepagesFolder(size);
  mkdirSync(folder, { recursive: true });
  // The daemon's umask denies access to other users, but QEMU must be able to traverse this directory.
  chmodSync(mountFolder, 0o755);
  if (statfsSync(folder).type !== hugetlbfsMagic)
    await run('mount', ['-t', 'hugetlbfs', '-o', `pagesize=${size}M`, 'ryokan', folder]);
  chownSync(folder, user.uid, user.gid);
  chmodSync(folder, 0o700);
  return folder;
}
