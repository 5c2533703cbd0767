/** Implements `qmrestore` and `pct restore`, which restore guests from backups. */
import { resolve } from 'node:path';
import type { ParamValues, ParsedArguments } from '../arguments.ts';
import { UsageError } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import type { Session } from '../session.ts';
import { withSavedInput } from '../standard-input.ts';
import { finishTask } from '../task-follow.ts';
import { confirmConsequences } from './operations/consequences.ts';

const params = {
  vmid: { type: 'integer', format: 'pve-vmid' },
  archive: { type: 'string', format: 'file' },
  storage: { type: 'string', format: 'pve-storage-id' },
  pool: { type: 'string', format: 'pve-poolid' },
  force: { type: 'boolean' },
  unique: { type: 'boolean' },
  start: { type: 'boolean' },
  'ha-managed': { type: 'boolean' },
  'remove-first': { type: 'boolean' },
  'keep-replaced': { type: 'integer' },
  'allow-identity-mismatch': { type: 'boolean' },
  bwlimit: { type: 'integer' },
} as const;

const paramHelp = {
  vmid: { description: 'The unique ID of the restored guest.' },
  archive: {
    description: 'Volume ID of the backup (local:backup/vzdump-…), path of a file, or - for standard input.',
  },
  storage: { description: 'Storage for all disks. Default: the original storages.' },
  pool: { description: 'Add the guest to this pool.' },
  force: { description: 'Replace the guest with this ID, including its disks.' },
  unique: { description: 'Give the guest new MAC addresses. Default: if the original still exists.' },
  start: { description: 'Start the guest afterwards.' },
  'ha-managed': { description: 'Add the guest as an HA resource.' },
  'live-restore': { description: 'Start the VM immediately and restore its disks while it is running.' },
  'remove-first': {
    description: 'With --force, verify the backup and remove the replaced disks before restoring.',
  },
  'keep-replaced': {
    description: 'With --force, keep the replaced disks in the trash for this many days. 0 deletes them.',
  },
  'allow-identity-mismatch': {
    description: 'With --force, remove the replaced disks even if the backup belongs to another guest.',
  },
  bwlimit: { description: 'Limit in KiB/s.' },
};

/** Returns a volume ID or `-` unchanged, and resolves a file path against the current directory. */
const resolveArchive = (text: string): string =>
  /^[^/]+:/.test(text) || text === '-' ? text : resolve(text);

function restore(session: Session, parsed: ParsedArguments, kind: 'qemu' | 'lxc'): Promise<number> {
  const archive = resolveArchive(singleParam(parsed, 'archive') ?? '');
  if (archive !== '-' && archive !== '/dev/stdin') return restoreFrom(session, parsed, kind, archive);
  // If such a restore is interrupted, it still needs its backup, which would be gone.
  for (const option of ['live-restore', 'remove-first'])
    if (singleParam(parsed, option) === '1')
      throw new UsageError(
        `--${option} cannot read standard input. Specify a file or a volume`,
        kind === 'qemu' ? 'qmrestore' : 'pct restore',
      );
  // The saved input is deleted when this command ends, so it cannot detach.
  return withSavedInput(session.system, process.stdin, kind === 'qemu' ? 'stdin.vma' : 'stdin.tar', (path) =>
    restoreFrom(session, parsed, kind, path, { alwaysWaits: true }),
  );
}

async function restoreFrom(
  session: Session,
  parsed: ParsedArguments,
  kind: 'qemu' | 'lxc',
  archive: string,
  { alwaysWaits = false } = {},
): Promise<number> {
  const { archive: _archive, ...options } = parsed.params;
  const source: ParamValues = kind === 'qemu' ? { archive } : { ostemplate: archive, restore: '1' };
  const path = `/nodes/${encodeURIComponent(session.localNode)}/${kind}`;
  const request = { ...options, ...source };
  await confirmConsequences(session, { verb: 'POST', path, params: {} }, path, request);
  const { data } = await session.api.call('POST', path, request);
  return finishTask(session, data, { alwaysWaits, write: session.system.out });
}

const required = ['vmid', 'archive'];

export const restoreCommands: readonly LocalCommand[] = [
  {
    spec: {
      words: 'qmrestore',
      args: ['archive', 'vmid'],
      params: { ...params, 'live-restore': { type: 'boolean' } },
      required,
      implied: [],
    },
    description: 'Restores a virtual machine from its backup.',
    paramHelp,
    run: (session, parsed) => restore(session, parsed, 'qemu'),
  },
  {
    spec: { words: 'pct restore', args: ['vmid', 'archive'], params, required, implied: [] },
    description: 'Restores a container from its backup. Container options override those in the backup.',
    inherits: {
      method: 'lxc.create',
      except: ['node', 'ostemplate', 'restore', 'password', 'ssh-public-keys'],
    },
    paramHelp,
    run: (session, parsed) => restore(session, parsed, 'lxc'),
  },
];
