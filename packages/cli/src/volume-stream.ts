/**
 * `pvesm export` and `pvesm import` stream a volume to or from a file, or `-` for stdout and stdin. A task on
 * the node does the I/O. For `-`, a FIFO connects the task to this process, so that
 * `pvesm export … - | ssh other pvesm import … -` works.
 */
import { constants, createReadStream, createWriteStream, promises as files, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { ParamValues, ParsedArguments } from './arguments.ts';
import { exitCode } from './errors.ts';
import { type LocalCommand, singleParam } from './local-command.ts';
import type { Session } from './session.ts';
import { followAndReport, upidNode } from './task-follow.ts';

const formats = ['raw+size', 'qcow2+size', 'tar+size', 'zfs'];
const args = ['volume', 'format', 'filename'] as const;
const common = {
  volume: { type: 'string', format: 'pve-volume-id' },
  format: { type: 'string', enum: formats },
  filename: { type: 'string' },
  base: { type: 'string' },
} as const;
const help = {
  volume: { description: 'Volume ID.' },
  format: { description: 'Format of the stream.' },
  filename: { description: 'Path of a file; `-` for standard input or output.' },
  base: { description: 'Only changes since this snapshot (ZFS).' },
};

const exportCommand: LocalCommand = {
  spec: {
    words: 'pvesm export',
    args: [...args],
    params: {
      ...common,
      snapshot: { type: 'string' },
      decrypt: { type: 'boolean' },
      'with-snapshots': { type: 'boolean' },
    },
    required: [...args],
    implied: [],
  },
  description: 'Writes a volume to a file or to standard output.',
  paramHelp: {
    ...help,
    snapshot: { description: 'Export the state of this snapshot.' },
    decrypt: { description: 'Allow writing the data of an encrypted disk without encryption.' },
    'with-snapshots': { description: 'Include the snapshots.' },
  },
  run: (session, parsed) =>
    transfer(session, parsed, 'export', ['base', 'snapshot', 'decrypt', 'with-snapshots']),
};

const importCommand: LocalCommand = {
  spec: {
    words: 'pvesm import',
    args: [...args],
    params: { ...common, 'allow-rename': { type: 'boolean' }, 'with-snapshots': { type: 'boolean' } },
    required: [...args],
    implied: [],
  },
  description: 'Creates a volume from a file or from standard input.',
  paramHelp: {
    ...help,
    'with-snapshots': { description: 'Has no effect: the snapshots in a stream are always imported.' },
    'allow-rename': { description: 'Use another name if the requested name is already in use.' },
  },
  run: (session, parsed) => transfer(session, parsed, 'import', ['base', 'allow-rename']),
};

export const volumeStreamCommands: readonly LocalCommand[] = [exportCommand, importCommand];

async function transfer(
  session: Session,
  parsed: ParsedArguments,
  direction: 'export' | 'import',
  options: readonly string[],
): Promise<number> {
  const params: ParamValues = {};
  for (const name of ['volume', 'format', ...options]) {
    const value = singleParam(parsed, name);
    if (value !== undefined) params[name] = value;
  }
  const filename = singleParam(parsed, 'filename') ?? '-';
  const path = `/nodes/${encodeURIComponent(session.localNode)}/volume-${direction}`;
  // The task log goes to stderr, because stdout may carry the volume data.
  const follow = async (file: string): Promise<number> => {
    const { data } = await session.api.call('POST', path, { ...params, filename: file });
    const isTask = upidNode(data) !== undefined;
    return isTask ? followAndReport(session, data as string, session.system.err) : exitCode.ok;
  };
  const standardStream = direction === 'export' ? '/dev/stdout' : '/dev/stdin';
  return filename === '-' || filename === standardStream
    ? throughPipe(direction, follow)
    : follow(resolve(filename));
}

/**
 * Exits with an error if a write to standard output fails, even with EPIPE, which main.ts accepts for text. The exit
 * closes the FIFO in `folder`, so the task fails too.
 */
function exitOnOutputError(folder: string): void {
  process.stdout.prependListener('error', ({ message }: Error) => {
    process.stderr.write(
      `The data on standard output is incomplete (${message}). Check the command or file that receives it\n`,
    );
    rmSync(folder, { recursive: true, force: true });
    process.exit(exitCode.local);
  });
}

/**
 * Removes the FIFO while both of its ends are open. A reader or writer that still waits in `open`, or is about to, would
 * otherwise keep this process from exiting.
 */
async function releasePipe(pipe: string): Promise<void> {
  const ends = await files.open(pipe, constants.O_RDWR | constants.O_NONBLOCK);
  await files.rm(pipe).finally(() => ends.close());
}

/** Connects standard output (`export`) or standard input to a FIFO, whose path `follow` passes to a task. */
export async function throughPipe(
  direction: 'export' | 'import',
  follow: (file: string) => Promise<number>,
): Promise<number> {
  const { execFileSync } = await import('node:child_process');
  const folder = await files.mkdtemp(join(tmpdir(), 'pvesm-'));
  const pipe = join(folder, 'pipe');
  try {
    execFileSync('mkfifo', ['-m', '600', pipe]);
    if (direction === 'export') exitOnOutputError(folder);
    const copied =
      direction === 'export'
        ? pipeline(createReadStream(pipe), process.stdout, { end: false })
        : pipeline(process.stdin, createWriteStream(pipe));
    copied.catch(() => {});
    const code = await follow(pipe).finally(() => releasePipe(pipe));
    if (code === 0) await copied;
    return code;
  } finally {
    await files.rm(folder, { recursive: true });
  }
}
