/**
 * Finds guest settings that can be saved but keep the guest from starting. They are not rejected, because
 * tools change a config in several steps, and the guest may be meant for another node.
 */
import { msg, type Text } from './text.ts';

/** Debian builds OVMF without drivers for the LSI, MegaRAID and PVSCSI controllers. */
export const uefiBootsFrom = (scsihw = 'lsi'): boolean => scsihw.startsWith('virtio');

/** Resources of the guest's node. Checks that need a missing value are skipped. */
export interface NodeCapacity {
  readonly cpus?: number | undefined;
  readonly memoryMib?: number | undefined;
  readonly hasBridge?: (name: string) => boolean;
}

type Settings = Readonly<Record<string, unknown>>;

/** An obstacle, and the config keys that contribute to it. */
type Obstacle = readonly [keys: readonly string[], text: Text];

/** Returns the obstacles that `change` contributes to. It has the form of the parameters of a config update. */
export function startObstacles(
  type: 'qemu' | 'lxc',
  config: Settings,
  change: Settings,
  node: NodeCapacity,
): Text[] {
  const removed = String(change.delete ?? '').split(/[,;\s]+/);
  const next = Object.fromEntries(
    Object.entries({ ...config, ...change }).flatMap(([key, value]) =>
      removed.includes(key) || value === undefined ? [] : [[key, String(value)]],
    ),
  );
  const found = [...(type === 'qemu' ? vmObstacles(next, node) : []), ...missingBridges(next, node)];
  return found.flatMap(([keys, text]) =>
    keys.some((key) => key in change || removed.includes(key)) ? [text] : [],
  );
}

function* vmObstacles(config: Readonly<Record<string, string>>, node: NodeCapacity): Iterable<Obstacle> {
  const cpus = Number(config.sockets ?? config.smp ?? 1) * Number(config.cores ?? 1);
  const [vcpus, balloon] = [Number(config.vcpus), Number(config.balloon)];
  const memory = Number(/^(?:current=)?(\d+)/.exec(config.memory ?? '512')?.[1]);
  if (node.cpus && cpus > node.cpus)
    yield [
      ['sockets', 'smp', 'cores'],
      msg`[config.cpusAboveNode] The VM cannot start with ${cpus} vCPUs, because its node has ${node.cpus} CPUs. Reduce the sockets or cores`,
    ];
  if (vcpus > cpus)
    yield [
      ['sockets', 'smp', 'cores', 'vcpus'],
      msg`[config.vcpusAboveTotal] The VM cannot start with ${vcpus} active vCPUs, because sockets × cores is ${cpus}. Reduce the active vCPUs (vcpus)`,
    ];
  if (node.memoryMib && memory > node.memoryMib)
    yield [
      ['memory'],
      msg`[config.memoryAboveNode] The VM cannot start with ${memory} MiB of memory, because its node has ${node.memoryMib} MiB. Reduce the memory`,
    ];
  if (balloon > memory)
    yield [
      ['memory', 'balloon'],
      msg`[config.balloonAboveMemory] The VM cannot start with a minimum memory of ${balloon} MiB, because its memory is ${memory} MiB. Reduce the minimum memory (balloon)`,
    ];
  if (config.machine?.includes('q35')) return;
  for (const [key, text] of Object.entries(config)) {
    if (/^hostpci\d+$/.test(key) && /(^|,)pcie=(1|on|yes|true)(,|$)/i.test(text))
      yield [
        [key, 'machine'],
        msg`[config.pcieWithoutQ35] The VM cannot start, because ${key} uses PCI Express. Set the machine type to q35, or turn off PCI Express (pcie)`,
      ];
  }
}

function* missingBridges(config: Readonly<Record<string, string>>, node: NodeCapacity): Iterable<Obstacle> {
  for (const [key, text] of Object.entries(config)) {
    const bridge = /^net\d+$/.test(key) ? /(?:^|,)bridge=([^,]+)/.exec(text)?.[1] : undefined;
    if (bridge !== undefined && node.hasBridge?.(bridge) === false)
      yield [
        [key],
        msg`[config.bridgeNotOnNode] The guest cannot start, because the bridge '${bridge}' of ${key} does not exist on its node. Create it, or choose another bridge`,
      ];
  }
}
