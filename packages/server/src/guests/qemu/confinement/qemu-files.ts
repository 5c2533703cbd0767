/** Lists what a starting QEMU may use, and the sockets that it creates. */
import { closeSync, fchownSync, openSync } from 'node:fs';
import { qemuParallelKeys, qemuSerialKeys } from '@ryokan/api/schema/qemu-config.ts';
import { rngFields } from '@ryokan/api/schema/qemu-options.ts';
import { errorCode, type Owner } from '../../../host/files.ts';
import type { RootEntry } from '../../../host/process/confine.ts';
import { splitWords } from '../../../util/text/split-words.ts';
import { sharedMemoryPath } from '../command-line/devices/memory.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { optionOf } from '../config.ts';
import { connectedDevices } from '../resources/device-watch.ts';
import type { VmStartContext } from '../resources/start-context.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { blockFiles } from './block-files.ts';
import { entriesForPath, impliedBy, pathsIn } from './custom-args.ts';
import { qemuFolder } from './vm-process.ts';

/** These give access to nothing of another VM. A tap device admits only the group of its VM. */
const commonEntries: readonly RootEntry[] = [
  ['write', '/dev/kvm'],
  ['write', '/dev/net/tun'],
  ['write', '/dev/vhost-net'],
  // libusb needs the first to start, and without the second it ignores devices that are plugged in later.
  ['folder', '/dev/bus/usb'],
  ['folder', '/run/udev/control'],
];

export interface QemuFiles {
  readonly entries: readonly RootEntry[];
  /** The sockets in the shared run folder that QEMU may create while it starts. */
  readonly sockets: readonly string[];
}

/** `args` is the complete command line. */
export async function qemuFiles(
  start: Pick<VmStartContext, 'services' | 'vmid' | 'config' | 'user'>,
  host: QemuHost,
  args: readonly string[],
): Promise<QemuFiles> {
  const { services, vmid, config, user } = start;
  const run = qemuRunPaths(services.paths, vmid);
  const custom = splitWords(config.args ?? '') ?? [];
  const generated = args.slice(0, args.length - custom.length);
  const entries = [...commonEntries, ...impliedBy(custom), ...connectedDevices(services, config)];
  // The headers are not read again, because the source of an incoming migration could have changed them since their check.
  const chainOf = async (image: string) =>
    Object.values(host.volumes).find(({ source, layers }) => (layers?.at(-1) ?? source).filename === image)
      ?.backingFiles ?? [];
  for (const [index, word] of generated.entries())
    if (generated[index - 1] === '-blockdev') entries.push(...(await blockFiles(JSON.parse(word), chainOf)));
  const folder = qemuFolder(services.paths, vmid);
  const customPaths = pathsIn(custom).filter((path) => path !== services.paths.qemuRun);
  for (const path of customPaths)
    entries.push(...(folder.covers(path) ? [['write', path] as const] : await entriesForPath(path, user)));
  const sharedMemory = sharedMemoryPath(config, vmid);
  if (sharedMemory) createIfMissing(sharedMemory, user);
  const files = [
    ...[
      run.slotTable,
      run.restore,
      host.tpmSocket,
      ...Object.values(host.virtiofsSockets ?? {}),
      sharedMemory,
    ],
    ...[...qemuSerialKeys, ...qemuParallelKeys].map((key) => config[key]),
    optionOf(config, 'rng0', rngFields)?.source,
    ...Object.values(host.pciDevices ?? {}).flatMap(({ deviceFiles = [] }) => deviceFiles),
  ];
  for (const path of files) if (path?.startsWith('/')) entries.push(['write', path]);
  // In a shared instance, another QEMU could open the memory file before this one unlinks it.
  for (const [size, path] of Object.entries(host.hugepagePaths ?? {}))
    entries.push(['hugetlbfs', path, `pagesize=${size}M,uid=${user.uid},mode=700`]);
  const sockets = [run.vnc, run.spice, run.qga, ...[0, 1, 2, 3].map(run.serial), run.event, run.qmp];
  return { entries, sockets: [...customPaths.filter((path) => folder.covers(path)), ...sockets] };
}

function createIfMissing(path: string, { uid, gid }: Owner): void {
  try {
    const file = openSync(path, 'wx', 0o640);
    fchownSync(file, uid, gid);
    closeSync(file);
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
  }
}
