/** Builds the memory arguments: size, NUMA nodes, huge pages, balloon and shared memory. */

import { qemuNumaKeys, qemuVirtiofsKeys } from '@ryokan/api/schema/qemu-config.ts';
import { cpuFields, ivshmemFields, numaFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { optionOf } from '../../config.ts';
import { hotplugFeatures } from '../../hotplug-features.ts';
import type { JsonObject } from '../../qmp/client.ts';
import { type Arguments, type DeviceSink, optionText } from '../arguments.ts';
import { type CommandLineContext, invalidConfigError, notSupported } from '../context.ts';
import { cpuTopology } from './cpu.ts';
import type { MachineNeeds } from './machine.ts';
import { pciAddressOf } from './pci-addresses.ts';

const mib = 1024 * 1024;

/** Number of memory hotplug slots, the same as in Proxmox VE. */
const memorySlots = 255;

/**
 * Maximum number of memory regions that the kernel accepts for vhost. vhost accelerates network devices and
 * registers every guest memory region. Each module takes one region. So do base memory (one per socket plus
 * two for holes), firmware ROMs and video memory.
 */
const maxVhostRegions = 64;
const otherRegions = 6;

/** Minimum base memory and size of the first modules, the same as in Proxmox VE. */
const baseMemoryMib = 1024;
const firstModuleMib = 512;
/** The module size doubles after this many modules. */
const modulesPerSize = 32;
/**
 * Number of modules that have the same sizes as in Proxmox VE. After these, each module is twice the size of
 * the module before it, because few memory regions remain.
 */
const pveCompatibleModules = 48;

/** A hotpluggable memory module (DIMM). */
export interface MemoryModule {
  /** Device ID, such as `dimm0`. */
  readonly id: string;
  /** Size in MiB. */
  readonly size: number;
  /** Guest NUMA node that the module belongs to. */
  readonly node: number;
}

/** Division of a VM's memory into base memory and modules. Sizes are in MiB. */
export interface MemoryLayout {
  /** Base memory, which is present at boot and cannot be unplugged. */
  readonly baseMemory: number;
  /**
   * Hotpluggable modules. Only full-size modules are used. Increasing the VM's memory appends modules to this
   * list and leaves the existing ones unchanged.
   */
  readonly modules: readonly MemoryModule[];
}

/** Adds `-m` and the memory backends. Returns the settings that `-machine` needs for them. */
export function addMemory(guest: CommandLineContext, args: Arguments): MachineNeeds {
  const { config, host, memory } = guest;
  if (memory * mib > host.memoryTotal) {
    const total = Math.floor(host.memoryTotal / mib);
    throw invalidConfigError(
      'memory',
      msg`[qemu.tooMuchMemory] ${memory} MiB exceeds the memory of this node (${total} MiB)`,
    );
  }
  const pluggable = hasPluggableMemory(guest);
  const { baseMemory: baseMib, modules } = memoryLayout(guest);
  const largest = maxHotplugMemoryMib(guest);
  if (pluggable && memory > largest)
    throw invalidConfigError(
      'memory',
      msg`[qemu.addressableMemory] with memory hotplug, the guest's CPUs can address ${largest} MiB; cpu: host or a larger phys-bits allows more`,
    );
  const limit = pluggable ? { slots: memorySlots, maxmem: `${largest}M` } : {};
  args.add('-m', optionText('', { size: `${baseMib}M`, ...limit }));
  if (config.numa) {
    addNuma(guest, baseMib, args);
    for (const module of modules) addMemoryModule(guest, module, args);
    return {};
  }
  const backend = memoryBackend(guest, memory);
  if (backend.type === 'memory-backend-ram') return {};
  args.object(backend.type, 'ram', backend.properties);
  return { memoryBackend: 'ram' };
}

/** Physical address width of CPU models that do not specify their own. */
const defaultAddressBits = 40;
/** Upper bound for hotpluggable memory (4 TiB). Larger sizes are untested. */
const maxTestedMemoryMib = 4 * mib;

/**
 * Returns the memory hotplug limit in MiB. This is the range that the VM's CPUs can address, minus address
 * space for devices.
 */
function maxHotplugMemoryMib(guest: CommandLineContext): number {
  const { host, hardware } = guest;
  const addressable = 2 ** (2 * Math.floor(addressBits(guest) / 2) - 21);
  const largest = Math.min(addressable, maxTestedMemoryMib);
  return hardware === 1 ? Math.min(largest, Math.floor(host.memoryTotal / mib)) : largest;
}

function addressBits({ config, host, accelerator }: CommandLineContext): number {
  const hostBits = accelerator === 'kvm' ? (host.addressBits ?? 36) : defaultAddressBits;
  const { cputype, 'phys-bits': bits } = optionOf(config, 'cpu', cpuFields) ?? {};
  if (bits !== undefined && bits !== 'host') return Number(bits);
  return bits === 'host' || /^(?:host|max)$/.test(cputype ?? '')
    ? hostBits
    : Math.min(hostBits, defaultAddressBits);
}

/** Returns true if memory hotplug is enabled and Ryokan lays out the NUMA nodes itself. */
export function hasPluggableMemory({ config }: CommandLineContext): boolean {
  const ownNodes = qemuNumaKeys.some((key) => config[key] !== undefined);
  return Boolean(config.numa) && !ownNodes && hotplugFeatures(config.hotplug).has('memory');
}

/**
 * Divides the VM's memory into base memory and modules. The layout is the same whether the VM started with
 * this size or grew to it. Any remainder too small for a module is added to base memory.
 */
export function memoryLayout(guest: CommandLineContext): MemoryLayout {
  const { memory } = guest;
  const { sockets } = cpuTopology(guest);
  // Every memory region, including each NUMA node's share, must be a whole number of pages.
  const largePages = guest.config.hugepages === '1024';
  const base = largePages ? baseMemoryMib * sockets : baseMemoryMib;
  if (!hasPluggableMemory(guest) || memory <= base) return { baseMemory: memory, modules: [] };
  const modules: MemoryModule[] = [];
  let remaining = memory - base;
  for (let number = 0; number < maxVhostRegions - otherRegions - sockets; number++) {
    const size = (largePages ? 1024 : firstModuleMib) * 2 ** sizeGroup(guest, number);
    if (size > remaining) break;
    modules.push({ id: `dimm${number}`, size, node: (number % modulesPerSize) % sockets });
    remaining -= size;
  }
  return { baseMemory: base + remaining, modules };
}

/** Returns how many times the module size has doubled, compared with the first modules. */
function sizeGroup({ hardware }: CommandLineContext, number: number): number {
  if (hardware === 1 || number < pveCompatibleModules) return Math.floor(number / modulesPerSize);
  return Math.floor(pveCompatibleModules / modulesPerSize) + 1 + number - pveCompatibleModules;
}

/** Adds a module and its memory backend, either at start or by hotplug. */
export function addMemoryModule(
  guest: CommandLineContext,
  { id, size, node }: MemoryModule,
  args: DeviceSink,
): void {
  const backend = memoryBackend(guest, size);
  args.object(backend.type, `mem-${id}`, backend.properties);
  args.device('pc-dimm', { id, memdev: `mem-${id}`, node });
}

/**
 * Returns the backend for the VM's memory, which is plain RAM, huge pages, or shared memory that virtiofsd
 * can map.
 */
function memoryBackend(guest: CommandLineContext, size: number): { type: string; properties: JsonObject } {
  const { config, host } = guest;
  const shared = qemuVirtiofsKeys.some((key) => config[key] !== undefined);
  if (config.hugepages === undefined) {
    return shared
      ? { type: 'memory-backend-memfd', properties: { size: size * mib, share: true } }
      : { type: 'memory-backend-ram', properties: { size: size * mib } };
  }
  const fits = (page: 2 | 1024) => size % page === 0 && host.hugepagePaths?.[page] !== undefined;
  const pageSizeMib =
    config.hugepages === 'any' ? (fits(1024) ? 1024 : 2) : config.hugepages === '1024' ? 1024 : 2;
  if (size % pageSizeMib !== 0)
    throw invalidConfigError(
      'hugepages',
      msg`[qemu.unevenPages] ${size} MiB cannot be divided into pages of ${pageSizeMib} MiB`,
    );
  const path = host.hugepagePaths?.[pageSizeMib];
  if (!path)
    throw notSupported(
      'hugepages',
      msg`[qemu.noHugepages] huge pages of ${pageSizeMib} MiB are not available on this node`,
    );
  return {
    type: 'memory-backend-file',
    properties: { size: size * mib, 'mem-path': path, share: true, prealloc: true },
  };
}

interface NumaNode {
  /** CPU ranges, such as `0-3`. */
  readonly cpus: readonly string[];
  /** Memory size in MiB. */
  readonly memory: number;
  readonly placement: JsonObject;
}

function addNuma(guest: CommandLineContext, memory: number, args: Arguments): void {
  for (const [id, node] of numaNodes(guest, memory).entries()) {
    const backend = memoryBackend(guest, node.memory);
    const memdev = `ram-node${id}`;
    args.object(backend.type, memdev, { ...backend.properties, ...node.placement });
    const cpus = node.cpus.map((range) => `,cpus=${range}`).join('');
    args.add('-numa', `node,nodeid=${id}${cpus},memdev=${memdev}`);
  }
}

function numaNodes(guest: CommandLineContext, memory: number): NumaNode[] {
  const configured = qemuNumaKeys.flatMap((key) => {
    const node = optionOf(guest.config, key, numaFields);
    return node ? [{ key, node }] : [];
  });
  if (configured.length === 0) return evenNodes(guest, memory);
  const nodes = configured.map(({ key, node }): NumaNode => {
    if (node.memory === undefined) throw invalidConfigError(key, msg`[qemu.numaMemory] memory is missing`);
    if (node.policy !== undefined && node.hostnodes === undefined)
      throw invalidConfigError(key, msg`[qemu.numaPolicy] policy requires hostnodes`);
    const placement = node.hostnodes
      ? { 'host-nodes': expandRanges(node.hostnodes), policy: node.policy ?? 'preferred' }
      : {};
    return { cpus: node.cpus.split(';'), memory: node.memory, placement };
  });
  const sum = nodes.reduce((total, node) => total + node.memory, 0);
  if (sum !== memory) {
    throw invalidConfigError(
      'numa',
      msg`[qemu.numaSum] its nodes have ${sum} MiB in total, but memory is ${memory} MiB`,
    );
  }
  return nodes;
}

/** Returns one NUMA node per socket, each with an equal share of the memory. */
function evenNodes(guest: CommandLineContext, memory: number): NumaNode[] {
  const { sockets, cores } = cpuTopology(guest);
  if (memory % sockets !== 0) {
    throw invalidConfigError(
      'numa',
      msg`[qemu.unevenSockets] ${memory} MiB cannot be divided evenly between ${sockets} sockets`,
    );
  }
  return Array.from({ length: sockets }, (_, socket) => ({
    cpus: [cores === 1 ? `${socket}` : `${socket * cores}-${(socket + 1) * cores - 1}`],
    memory: memory / sockets,
    placement: {},
  }));
}

/** Expands a range list such as `0;2-3` to [0, 2, 3]. */
function expandRanges(text: string): number[] {
  return text.split(';').flatMap((part) => {
    const [from = 0, to = from] = part.split('-').map(Number);
    return Array.from({ length: Math.max(0, to - from + 1) }, (_, i) => from + i);
  });
}

/**
 * Adds the balloon device unless `balloon` is 0. It is present by default because it also reports the guest's
 * memory usage.
 */
export function addBalloon(guest: CommandLineContext, args: Arguments): void {
  const { balloon } = guest.config;
  if (balloon === 0) return;
  if (balloon !== undefined && balloon > guest.memory) {
    throw invalidConfigError(
      'balloon',
      msg`[qemu.balloonTooLarge] ${balloon} MiB exceeds the memory of the guest (${guest.memory} MiB)`,
    );
  }
  const place = pciAddressOf(guest, 'balloon0');
  args.device('virtio-balloon-pci', { id: 'balloon0', ...place, 'free-page-reporting': true });
}

/** Host programs and other VMs open the file by this name, which is the same as in Proxmox VE. */
export function sharedMemoryPath(config: CommandLineContext['config'], vmid: number): string | undefined {
  const shared = optionOf(config, 'ivshmem', ivshmemFields);
  return shared && `/dev/shm/pve-shm-${shared.name ?? vmid}`;
}

export function addSharedMemory(guest: CommandLineContext, args: Arguments): void {
  const shared = optionOf(guest.config, 'ivshmem', ivshmemFields);
  const path = sharedMemoryPath(guest.config, guest.host.vmid);
  if (!shared || !path) return;
  args.object('memory-backend-file', 'ivshmem', { size: shared.size * mib, 'mem-path': path, share: true });
  args.device('ivshmem-plain', { id: 'ivshmem', memdev: 'ivshmem', ...pciAddressOf(guest, 'ivshmem') });
}
