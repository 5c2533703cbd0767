/**
 * Commands that import guests and disks: `qm disk import`, `qm importovf`, `qm import`, `qm import-config`
 * and `pct import-config`.
 */
import { resolve } from 'node:path';
import { type ImportMetadata, planImport } from '@ryokan/api/import-plan.ts';
import { importableFormats } from '@ryokan/api/schema/volume-id.ts';
import type { ParsedArguments } from '../arguments.ts';
import { exitCode, UsageError } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { isRecord } from '../output/render.ts';
import { printable } from '../output/width.ts';
import type { Session } from '../session.ts';
import { finishTask } from '../task-follow.ts';

const vmid = { type: 'integer', format: 'pve-vmid' } as const;
const format = { type: 'string', enum: ['raw', 'qcow2', 'vmdk'] } as const;
const storage = { type: 'string', format: 'pve-storage-id' } as const;
const importFormat = { type: 'string', enum: importableFormats } as const;
const importFormatHelp = { description: 'Format of the source image. Default: detected from its content.' };
const formatHelp = { description: 'Format of the new disks. Default: setting of the storage.' };
const bridgeHelp = {
  description:
    'Bridge of the network devices. Adds one if the source has none. Default: user-mode networking.',
};
const dryrunHelp = { description: 'Only show the new configuration.' };

const nodePath = (session: Session): string => `/nodes/${encodeURIComponent(session.localNode)}`;

/** Returns a volume ID unchanged, and resolves a file path against the current directory. */
const resolveSource = (text: string): string => (/^[^/]+:/.test(text) ? text : resolve(text));

/** Returns the `import-format` parameter, or no parameter if the user did not state a format. */
function statedFormat(parsed: ParsedArguments): Record<string, string> {
  const stated = singleParam(parsed, 'import-format');
  return stated === undefined ? {} : { 'import-format': stated };
}

const followTaskIfAny = (session: Session, response: unknown) =>
  finishTask(session, response, { write: session.system.out });

async function importDisk(session: Session, parsed: ParsedArguments): Promise<number> {
  const words = 'qm disk import';
  const source = resolveSource(singleParam(parsed, 'source') ?? '');
  // The path becomes part of a property string, in which a comma starts the next option.
  if (/,(?![\w-]+=)/.test(source))
    throw new UsageError(`the path '${source}' contains a comma; rename or move the file`, words);
  const path = `${nodePath(session)}/qemu/${encodeURIComponent(singleParam(parsed, 'vmid') ?? '')}/config`;
  const { data } = await session.api.call('GET', path, {});
  const config = isRecord(data) ? data : {};
  const key = singleParam(parsed, 'target-disk') ?? firstFreeUnusedKey(config);
  if (key === undefined) throw new UsageError('all unusedN keys are taken; remove unused disks first', words);
  if (config[key] !== undefined) throw new UsageError(`the guest has a disk '${key}' already`, words);
  const wanted = singleParam(parsed, 'format');
  const disk = [
    `${singleParam(parsed, 'storage')}:0`,
    `import-from=${source}`,
    ...Object.entries(statedFormat(parsed)).map((entry) => entry.join('=')),
    ...(wanted === undefined ? [] : [`format=${wanted}`]),
  ];
  const response = await session.api.call('POST', path, {
    [key]: disk.join(','),
    digest: String(config.digest),
  });
  const code = await followTaskIfAny(session, response.data);
  if (code === exitCode.ok && !session.output.quiet) {
    const after = await session.api.call('GET', path, {});
    const volume = isRecord(after.data) ? String(after.data[key]) : '';
    // Scripts parse the volume ID from this line, so it uses the exact wording of Proxmox VE.
    session.system.out(`${key}: successfully imported disk '${volume}'\n`);
  }
  return code;
}

function firstFreeUnusedKey(config: Readonly<Record<string, unknown>>): string | undefined {
  return Array.from({ length: 256 }, (_, index) => `unused${index}`).find((key) => config[key] === undefined);
}

const diskSpec = {
  args: ['vmid', 'source', 'storage'],
  params: {
    vmid,
    source: { type: 'string' },
    storage,
    format,
    'import-format': importFormat,
    'target-disk': { type: 'string' },
  },
  required: ['vmid', 'source', 'storage'],
  implied: [],
} as const;
const diskHelp = {
  vmid: { description: 'The unique ID of the guest.' },
  source: {
    description:
      'Image (qcow2, raw, vmdk, vdi, vhd, vhdx; may be compressed), volume, block device or file.ova/disk.vmdk.',
  },
  storage: { description: 'Storage of the new disk.' },
  format: formatHelp,
  'import-format': importFormatHelp,
  'target-disk': { description: 'Target (scsi1, sata0, …). Default: an unused disk.' },
};
const diskDescription = 'Copies a disk image into a storage, as a new disk of a guest.';

/** VM options that can be set on the command line, overriding the imported values. */
const options = [
  ...['name', 'cores', 'sockets', 'memory', 'cpu', 'ostype', 'scsihw', 'description', 'tags', 'pool'],
  ...['onboot', 'start'],
] as const;

function printNotes({ system }: Session, notes: ImportMetadata['notes'] = []): void {
  for (const { key, message } of notes) system.err(`${printable(key ? `${key}: ${message}` : message)}\n`);
}

/** Returns the parameters of the preview. Its start check must know the hardware that the user has chosen. */
function previewParams(parsed: ParsedArguments): Record<string, string | string[]> {
  const set = ['cores', 'sockets', 'memory', 'cpu', 'ostype', 'scsihw'].flatMap((name) => {
    const value = singleParam(parsed, name);
    return value === undefined ? [] : `${name}=${value}`;
  });
  const bridge = singleParam(parsed, 'bridge');
  if (bridge !== undefined) set.push(`net0=e1000,bridge=${bridge}`);
  return { ...statedFormat(parsed), ...(set.length > 0 ? { set } : {}) };
}

/** Creates the VM that `metadata` describes. With `--dryrun`, only prints its config. */
async function create(session: Session, parsed: ParsedArguments, metadata: ImportMetadata): Promise<number> {
  const { system } = session;
  const text = (name: string) => singleParam(parsed, name);
  const given = options.flatMap((name) => (text(name) === undefined ? [] : [[name, text(name) ?? '']]));
  const [wantedFormat, bridge] = [text('format'), text('bridge')];
  const params = planImport(metadata, {
    vmid: text('vmid') ?? '',
    storage: text('storage') ?? '',
    ...(wantedFormat === undefined ? {} : { format: wantedFormat }),
    ...(bridge === undefined ? {} : { bridge }),
    bios: text('bios'),
    prepareVirtio: text('prepare-virtio') === '1',
    options: Object.fromEntries(given),
  });
  for (const { type, key = '', value = '' } of metadata.warnings) {
    system.err(`not kept: ${[type, key, value].filter((part) => part !== '').join(' ')}\n`);
  }
  printNotes(session, metadata.notes);
  if (!Object.keys(params).some((key) => /^net\d+$/.test(key)))
    system.err(
      `the source has no network device. To add one: qm set ${params.vmid} --net0 e1000,bridge=vmbr0\n`,
    );
  if (text('dryrun') === '1') {
    system.out(`${JSON.stringify(params, null, 3)}\n`);
    return exitCode.ok;
  }
  const { data } = await session.api.call('POST', `${nodePath(session)}/qemu`, params);
  return followTaskIfAny(session, data);
}

async function importOvf(session: Session, parsed: ParsedArguments): Promise<number> {
  const path = resolve(singleParam(parsed, 'manifest') ?? '');
  const { data } = await session.api.call('GET', `${nodePath(session)}/import-metadata`, {
    path,
    ...previewParams(parsed),
  });
  return create(session, parsed, data as ImportMetadata);
}

async function importVolume(session: Session, parsed: ParsedArguments): Promise<number> {
  const volume = singleParam(parsed, 'source') ?? '';
  const [owner = ''] = volume.split(':');
  if (!volume.includes(':')) {
    throw new UsageError(`'${volume}' is no volume id; 'qm importovf' takes a file`, 'qm import');
  }
  const path = `${nodePath(session)}/storage/${encodeURIComponent(owner)}/import-metadata`;
  const { data } = await session.api.call('GET', path, { volume, ...previewParams(parsed) });
  return create(session, parsed, data as ImportMetadata);
}

const machineParams = {
  vmid,
  storage,
  format,
  'import-format': importFormat,
  bios: { type: 'string', enum: ['seabios', 'ovmf'] },
  bridge: { type: 'string' },
  dryrun: { type: 'boolean' },
  'prepare-virtio': { type: 'boolean' },
  ...Object.fromEntries(options.map((name) => [name, { type: 'string' } as const])),
  onboot: { type: 'boolean' },
  start: { type: 'boolean' },
} as const;
const machineHelp = {
  vmid: { description: 'The unique ID of the new guest.' },
  storage: { description: 'Storage of the new disks.' },
  format: formatHelp,
  'import-format': importFormatHelp,
  bios: { description: 'Firmware. Default: detected from the source.' },
  bridge: bridgeHelp,
  dryrun: dryrunHelp,
  'prepare-virtio': {
    description: 'Attach SCSI disks to SATA, until VirtIO drivers are installed in the guest.',
  },
};

const ovfCommand: LocalCommand = {
  spec: {
    words: 'qm importovf',
    args: ['vmid', 'manifest', 'storage'],
    params: { ...machineParams, manifest: { type: 'string', format: 'file' } },
    required: ['vmid', 'manifest', 'storage'],
    implied: [],
  },
  description: 'Creates a guest from an OVF or OVA file on this machine.',
  paramHelp: {
    ...machineHelp,
    manifest: { description: 'Path of the .ovf or .ova file, or of a disk image.' },
  },
  run: importOvf,
};

const volumeCommand: LocalCommand = {
  spec: {
    words: 'qm import',
    args: ['vmid', 'source'],
    params: { ...machineParams, source: { type: 'string' } },
    required: ['vmid', 'source', 'storage'],
    implied: [],
  },
  description:
    'Creates a guest from an OVA, an OVF or a disk image on a storage with the content type import.',
  paramHelp: { ...machineHelp, source: { description: 'Volume id: local:import/web.ova.' } },
  run: importVolume,
};

/** Creates the `qm import-config` or `pct import-config` command. */
function configCommand(program: 'qm' | 'pct', kind: 'qemu' | 'lxc', folder: string): LocalCommand {
  const words = `${program} import-config`;
  const run = async (session: Session, parsed: ParsedArguments): Promise<number> => {
    const file = resolve(singleParam(parsed, 'file') ?? '');
    const config = session.system.readText(file);
    if (config === undefined) throw new UsageError(`cannot read '${file}'`, words);
    const guest = encodeURIComponent(singleParam(parsed, 'vmid') ?? '');
    const { data } = await session.api.call('POST', `${nodePath(session)}/${kind}/${guest}/import-config`, {
      config,
    });
    const missing = isRecord(data) && Array.isArray(data.missing) ? data.missing : [];
    for (const volume of missing.filter(isRecord)) {
      session.system.err(`still to be brought over: ${volume.key} ${volume.volid}\n`);
    }
    printNotes(session, (data as Pick<ImportMetadata, 'notes'> | null)?.notes);
    return exitCode.ok;
  };
  return {
    spec: {
      words,
      args: ['vmid', 'file'],
      params: { vmid, file: { type: 'string', format: 'file' } },
      required: ['vmid', 'file'],
      implied: [],
    },
    description: 'Creates a guest from a configuration file of Proxmox VE, and lists the disks to copy.',
    paramHelp: {
      vmid: { description: 'The unique ID of the guest.' },
      file: { description: `Copy of /etc/pve/${folder}/<vmid>.conf.` },
    },
    run,
  };
}

export const importCommands: readonly LocalCommand[] = [
  ...['qm disk import', 'qm importdisk'].map(
    (words): LocalCommand => ({
      spec: { ...diskSpec, words },
      description: diskDescription,
      paramHelp: diskHelp,
      run: importDisk,
    }),
  ),
  ovfCommand,
  volumeCommand,
  configCommand('qm', 'qemu', 'qemu-server'),
  configCommand('pct', 'lxc', 'lxc'),
];
