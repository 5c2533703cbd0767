/**
 * State of the create-VM wizard, and the functions that convert it to API parameters, the equivalent command
 * and validation errors. The module is pure so that it can be tested without a browser. Numbers are stored as
 * the strings that the user typed.
 */

import type { ResultOf } from '@ryokan/api/method.ts';
import { qemuCreate } from '@ryokan/api/methods/qemu/qemu.ts';
import { windowsDiskGib } from '@ryokan/api/methods/qemu/windows-advice.ts';
import type { isoInfo } from '@ryokan/api/methods/storage/storage-import.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { validate } from '@ryokan/api/validate.ts';
import { fittingDiskSize } from '../../disk-size.ts';
import { formProblems, missing, sizeProblem } from '../../problems.ts';
import type { GuestDraft, NodeSize, Problems } from '../wizard-state.ts';

export type OsType = 'l26' | 'win11' | 'win10' | 'win8' | 'win7' | 'other';

export interface DiskDraft {
  readonly bus: 'scsi' | 'virtio' | 'sata' | 'ide';
  readonly storage: string;
  /** Size in GiB. */
  readonly size: string;
  /** Whether the user has entered the size. See `proposedDiskSize`. */
  readonly sizeChosen?: boolean;
  /** '' uses the storage's default format. */
  readonly format: '' | 'raw' | 'qcow2' | 'luks';
  readonly discard: boolean;
  readonly ssd: boolean;
  /** Undefined until the user chooses; see `Draft.ioThreadDefault`. */
  readonly iothread?: boolean;
}

export interface NicDraft {
  readonly model: 'virtio' | 'e1000e' | 'e1000' | 'rtl8139' | 'vmxnet3';
  /** Bridge name, or '' for user-mode networking (NAT inside QEMU). */
  readonly bridge: string;
  readonly tag: string;
  readonly mac: string;
  readonly firewall: boolean;
}

export interface Draft extends GuestDraft {
  readonly name: string;
  readonly media: 'iso' | 'none';
  readonly iso: string;
  /** The VirtIO driver CD, or '' for none. Only used for Windows. */
  readonly driverIso: string;
  readonly ostype: OsType;
  /** Whether the user has selected an OS type. Until then, the type is derived from the ISO image. */
  readonly ostypeChosen: boolean;
  readonly machine: 'q35' | 'pc';
  readonly bios: 'seabios' | 'ovmf';
  readonly efiStorage: string;
  readonly efiKeys: boolean;
  /** Adds a TPM 2.0, whose state is stored on `efiStorage`. Only offered with UEFI. */
  readonly tpm: boolean;
  readonly scsihw: 'virtio-scsi-single' | 'virtio-scsi-pci' | 'lsi' | 'megasas' | 'pvscsi';
  readonly agent: boolean;
  readonly vga: 'std' | 'virtio' | 'qxl' | 'serial0' | 'none';
  readonly serial: boolean;
  readonly disks: readonly DiskDraft[];
  /** Whether disks get an I/O thread by default, which depends on the node's QEMU. */
  readonly ioThreadDefault: boolean;
  readonly sockets: string;
  readonly cores: string;
  readonly cpu: string;
  /** Minimum memory in MiB. '' means the full memory size. */
  readonly balloon: string;
  readonly ballooning: boolean;
  readonly nics: readonly NicDraft[];
}

export type StepKey = 'general' | 'os' | 'system' | 'disks' | 'cpu' | 'memory' | 'network';

export const defaultDisk: DiskDraft = {
  bus: 'scsi',
  storage: '',
  size: '32',
  format: '',
  discard: true,
  ssd: true,
};

export const defaultNic: NicDraft = { model: 'virtio', bridge: '', tag: '', mac: '', firewall: false };

/** Default draft. The defaults suit a current Linux, so the user can click through the steps. */
export const emptyDraft: Draft = {
  node: '',
  vmid: '',
  vmidChosen: false,
  name: '',
  start: true,
  onboot: false,
  displayName: '',
  tags: '',
  pool: '',
  media: 'iso',
  iso: '',
  driverIso: '',
  ostype: 'l26',
  ostypeChosen: false,
  machine: 'q35',
  bios: 'seabios',
  efiStorage: '',
  efiKeys: false,
  tpm: false,
  scsihw: 'virtio-scsi-single',
  agent: false,
  vga: 'std',
  serial: false,
  disks: [defaultDisk],
  ioThreadDefault: false,
  sockets: '1',
  cores: '2',
  cpu: 'x86-64-v2-AES',
  memory: '2048',
  balloon: '',
  ballooning: true,
  nics: [defaultNic],
  bridgeChosen: false,
};

const windows11Firmware = { machine: 'q35', bios: 'ovmf', efiKeys: true, tpm: true } as const;
const defaultFirmware = { bios: 'seabios', efiKeys: false, tpm: false } as const;

export const isWindows = ({ ostype }: Draft): boolean => ostype.startsWith('win');

/** Windows installation media have no VirtIO drivers, so without the driver CD, Windows gets SATA and e1000e. */
function deviceDefaults(draft: Draft) {
  const hasVirtio = !isWindows(draft) || draft.driverIso !== '';
  return {
    bus: hasVirtio ? 'scsi' : 'sata',
    model: hasVirtio ? 'virtio' : 'e1000e',
  } as const;
}

/** Returns the size of the first disk, which follows the OS type and the free space until the user enters one. */
export function proposedDiskSize(draft: Draft, freeBytes: number | undefined): string | undefined {
  const [disk] = draft.disks;
  if (!disk || disk.sizeChosen) return disk?.size;
  return fittingDiskSize(isWindows(draft) ? String(windowsDiskGib) : defaultDisk.size, freeBytes);
}

/** Applies a change and updates the device settings that still have their default. Any other value is the user's choice. */
function withDeviceDefaults(draft: Draft, change: Partial<Draft>): Draft {
  const next = { ...draft, ...change };
  const [from, to] = [deviceDefaults(draft), deviceDefaults(next)];
  return {
    ...next,
    disks: draft.disks.map((disk) => (disk.bus === from.bus ? { ...disk, bus: to.bus } : disk)),
    nics: draft.nics.map((nic) => (nic.model === from.model ? { ...nic, model: to.model } : nic)),
  };
}

/** Sets the OS type and its defaults. Windows 11 also needs q35, Secure Boot, a TPM and more memory. */
export function withOsType(draft: Draft, ostype: OsType): Draft {
  const modern = ostype === 'win11';
  return withDeviceDefaults(draft, {
    ostype,
    ...(modern ? windows11Firmware : draft.ostype === 'win11' ? defaultFirmware : {}),
    memory: modern && draft.memory === '2048' ? '4096' : draft.memory,
  });
}

export const withDriverIso = (draft: Draft, driverIso: string): Draft =>
  withDeviceDefaults(draft, { driverIso });

/** Corrects the guess from the file name with what the node has found in the ISO image. */
export function withDetectedSystem(draft: Draft, found: ResultOf<typeof isoInfo>): Draft {
  const ostype = found.ostype ?? (found.system === 'windows' && !isWindows(draft) ? 'win11' : draft.ostype);
  return draft.ostypeChosen || ostype === draft.ostype ? draft : withOsType(draft, ostype);
}

/** Sets the ISO image. Unless the user has selected an OS type, also guesses the type from the file name. */
export function withIso(draft: Draft, iso: string): Draft {
  const next = { ...draft, iso };
  return draft.ostypeChosen ? next : withOsType(next, guessOsType(iso));
}

function guessOsType(iso: string): OsType {
  const name = iso.toLowerCase();
  // Do not mistake the virtio-win driver ISO for Windows.
  if (name.includes('virtio') || !/(?<![a-z])win|server.?20(12|16|19|22|25)/.test(name)) return 'l26';
  if (/win(dows)?[-_. ]?11|20(22|25)/.test(name)) return 'win11';
  if (/win(dows)?[-_. ]?10|20(16|19)/.test(name)) return 'win10';
  return /win(dows)?[-_. ]?8|2012/.test(name) ? 'win8' : 'l26';
}

function diskText(disk: DiskDraft, ioThreadDefault: boolean): string {
  const options = [`${disk.storage}:${disk.size.trim()}`];
  if (disk.format) options.push(`format=${disk.format}`);
  if (disk.discard) options.push('discard=on');
  if ((disk.iothread ?? ioThreadDefault) && (disk.bus === 'scsi' || disk.bus === 'virtio'))
    options.push('iothread=1');
  if (disk.ssd && disk.bus !== 'virtio') options.push('ssd=1');
  return options.join(',');
}

function nicText(nic: NicDraft): string {
  const options = [nic.mac.trim() ? `${nic.model}=${nic.mac.trim().toUpperCase()}` : nic.model];
  if (nic.bridge) options.push(`bridge=${nic.bridge}`);
  if (nic.bridge && nic.firewall) options.push('firewall=1');
  if (nic.bridge && nic.tag.trim()) options.push(`tag=${nic.tag.trim()}`);
  return options.join(',');
}

/** Returns the config key for each disk, in order. IDE disks skip ide2 if the CD-ROM uses it. */
export function diskKeys(disks: readonly DiskDraft[], withCdrom: boolean): string[] {
  const used: Record<string, number> = {};
  return disks.map((disk) => {
    let index = used[disk.bus] ?? 0;
    if (disk.bus === 'ide' && withCdrom && index === 2) index++;
    used[disk.bus] = index + 1;
    return `${disk.bus}${index}`;
  });
}

const hasCdrom = (draft: Draft) => draft.media === 'iso' && draft.iso !== '';

/** Returns the parameters of `POST /nodes/{node}/qemu`, ordered for readability. */
export function createParams(draft: Draft): Record<string, string> {
  const params: Record<string, string> = { node: draft.node, vmid: draft.vmid.trim() };
  const set = (key: string, value: string) => {
    if (value !== '') params[key] = value;
  };
  const keys = diskKeys(draft.disks, hasCdrom(draft));
  set('name', draft.name.trim());
  set('display-name', draft.displayName.trim());
  set('tags', draft.tags.trim());
  set('ostype', draft.ostype);
  set('machine', draft.machine);
  if (draft.bios === 'ovmf') {
    set('bios', 'ovmf');
    set('efidisk0', `${draft.efiStorage}:1,efitype=4m,pre-enrolled-keys=${draft.efiKeys ? 1 : 0}`);
    if (draft.tpm) set('tpmstate0', `${draft.efiStorage}:1,version=v2.0`);
  }
  set('sockets', draft.sockets.trim());
  set('cores', draft.cores.trim());
  set('cpu', draft.cpu);
  set('memory', draft.memory.trim());
  set('balloon', draft.ballooning ? draft.balloon.trim() : '0');
  set('scsihw', draft.scsihw);
  draft.disks.forEach((disk, index) => {
    set(keys[index] as string, diskText(disk, draft.ioThreadDefault));
  });
  if (hasCdrom(draft)) set('ide2', `${draft.iso},media=cdrom`);
  const driverKey = ['ide0', 'ide1', 'ide3', 'sata5'].find((key) => !keys.includes(key));
  if (isWindows(draft) && draft.driverIso !== '' && driverKey)
    set(driverKey, `${draft.driverIso},media=cdrom`);
  // Without an ISO image, the VM boots from the network, for which UEFI needs a random source.
  if (draft.bios === 'ovmf' && draft.media === 'none' && draft.nics.length > 0)
    set('rng0', 'source=/dev/urandom');
  draft.nics.forEach((nic, index) => {
    set(`net${index}`, nicText(nic));
  });
  if (draft.vga !== 'std') set('vga', draft.vga);
  if (draft.serial || draft.vga === 'serial0') set('serial0', 'socket');
  if (draft.agent) set('agent', '1');
  const order = [
    ...keys.slice(0, 1),
    ...(hasCdrom(draft) ? ['ide2'] : []),
    ...(draft.nics.length > 0 ? ['net0'] : []),
  ];
  if (order.length > 0) set('boot', `order=${order.join(';')}`);
  set('pool', draft.pool);
  if (draft.onboot) set('onboot', '1');
  if (draft.start) set('start', '1');
  return params;
}

const stepOfKey: readonly (readonly [RegExp, StepKey])[] = [
  [/^(node|vmid|name|tags|pool|onboot|start)$/, 'general'],
  [/^(ide2|ostype)$/, 'os'],
  [/^(machine|bios|efidisk0|tpmstate0|scsihw|agent|vga|serial0)$/, 'system'],
  [/^(scsi|virtio|sata|ide)\d+$/, 'disks'],
  [/^(cpu|sockets|cores)$/, 'cpu'],
  [/^(memory|balloon)$/, 'memory'],
  [/^net\d+$/, 'network'],
];

/** Returns the wizard step that contains a parameter. API errors for the parameter are shown on that step. */
export function stepOf(key: string): StepKey {
  return stepOfKey.find(([pattern]) => pattern.test(key))?.[1] ?? 'general';
}

/**
 * Returns validation errors by parameter name. Covers API schema violations, missing choices and sizes that
 * exceed the node's capacity.
 */
export function problemsOf(draft: Draft, node: NodeSize = {}): Problems {
  const problems: Record<string, AnyText> = { ...sizeProblems(draft, node) };
  const keys = diskKeys(draft.disks, hasCdrom(draft));
  draft.disks.forEach((disk, index) => {
    const problem = diskProblem(disk);
    if (problem) problems[keys[index] as string] = problem;
  });
  if (draft.media === 'iso' && draft.iso === '') problems.ide2 = missing;
  if (draft.bios === 'ovmf' && draft.efiStorage === '') problems.efidisk0 = missing;
  const checked = validate(qemuCreate.params, createParams(draft));
  return { ...(checked.errors ?? {}), ...problems };
}

function diskProblem(disk: DiskDraft): AnyText | undefined {
  const size = disk.size.trim();
  return disk.storage === '' ? missing : sizeProblem(size);
}

function sizeProblems(draft: Draft, node: NodeSize): Problems {
  const problems: Record<string, AnyText> = {};
  for (const key of ['sockets', 'cores', 'memory'] as const)
    if (draft[key].trim() === '') problems[key] = missing;
  const cpus = Number(draft.sockets) * Number(draft.cores);
  if (node.cpus !== undefined && cpus > node.cpus) problems.cores = formProblems.tooManyCpus(node.cpus);
  const mebibytes = Number(draft.memory);
  if (node.memory !== undefined && mebibytes * 1024 ** 2 > node.memory)
    problems.memory = formProblems.tooMuchMemory(Math.floor(node.memory / 1024 ** 2));
  if (draft.ballooning && Number(draft.balloon) > mebibytes)
    problems.balloon = formProblems.balloonAboveMemory;
  return problems;
}
