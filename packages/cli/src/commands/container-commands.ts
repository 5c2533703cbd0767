/**
 * Implements `pct enter`, `exec`, `console`, `push`, `pull` and `edit`. These commands run as root and work
 * on containers of the local node.
 */

import type { StdioOptions } from 'node:child_process';
import {
  closeSync,
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ParsedArguments } from '../arguments.ts';
import { exitCode, LocalError, UsageError } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { runProgram } from '../run-program.ts';
import type { Session } from '../session.ts';
import { hasOrdinaryUser } from './containers/sharing.ts';

const vmid = { type: 'integer', format: 'pve-vmid' } as const;
const vmidHelp = { description: 'The unique ID of the container.' } as const;
const keepEnv = { type: 'boolean' } as const;
const keepEnvHelp = {
  description:
    'Pass the environment of this shell. By default, it is passed unless a user who is not an administrator has access to the container.',
} as const;

/** `pct enter 100` opens a root shell in the container. */
const enterCommand: LocalCommand = {
  spec: {
    words: 'pct enter',
    args: ['vmid'],
    params: { vmid, 'keep-env': keepEnv },
    required: ['vmid'],
    implied: [],
  },
  description: 'Opens a shell as root in a running container, without a login.',
  paramHelp: { vmid: vmidHelp, 'keep-env': keepEnvHelp },
  run: (session, parsed) => attach(session, parsed, []),
};

/** `pct exec 100 -- ls -l /` runs a program in the container and exits with its exit code. */
const execCommand: LocalCommand = {
  spec: {
    words: 'pct exec',
    args: ['vmid', 'command'],
    params: { vmid, command: { type: 'array' }, 'keep-env': keepEnv },
    required: ['vmid', 'command'],
    implied: [],
  },
  description:
    "Runs a program as root in a running container and returns its exit code. Use '--' before a program with options.",
  paramHelp: {
    vmid: vmidHelp,
    command: { description: 'Program and arguments. No shell is involved.' },
    'keep-env': keepEnvHelp,
  },
  run: (session, parsed) => attach(session, parsed, ['--', ...[parsed.params.command ?? []].flat()]),
};

const consoleCommand: LocalCommand = {
  spec: {
    words: 'pct console',
    args: ['vmid'],
    params: { vmid, escape: { type: 'string' } },
    required: ['vmid'],
    implied: [],
  },
  description:
    'Opens a terminal with the login prompt of a running container, or with the program of an application.',
  paramHelp: {
    vmid: vmidHelp,
    escape: { description: 'Key to exit, followed by q.', default: '^A' },
  },
  run: (session, parsed) => {
    const escapeKey = singleParam(parsed, 'escape') ?? '^A';
    // An application has no terminals with a login. Its program writes to the console, which is number 0.
    const isApplication = existsSync(`${session.dataDir}/run/lxc/${singleParam(parsed, 'vmid')}/application`);
    return runTool(session, parsed, 'lxc-console', [
      '--escape',
      escapeKey,
      ...(isApplication ? ['--tty', '0'] : []),
    ]);
  },
};

const pushCommand: LocalCommand = {
  spec: {
    words: 'pct push',
    args: ['vmid', 'file', 'destination'],
    params: {
      vmid,
      file: { type: 'string' },
      destination: { type: 'string' },
      perms: { type: 'string' },
      user: { type: 'string' },
      group: { type: 'string' },
    },
    required: ['vmid', 'file', 'destination'],
    implied: [],
  },
  description: 'Copies a file from the node to a running container.',
  paramHelp: {
    vmid: vmidHelp,
    file: { description: 'File on the node.' },
    destination: { description: 'Path in the container.' },
    perms: { description: 'File mode, such as 0644.' },
    user: { description: 'Owner, by name or ID in the container.', default: 'root' },
    group: { description: 'Group, by name or ID in the container.', default: 'root' },
  },
  run: (session, parsed) => {
    const perms = singleParam(parsed, 'perms') ?? '';
    if (perms !== '' && !/^0?[0-7]{3,4}$/.test(perms))
      throw new UsageError(`--perms is a mode such as 0644, not '${perms}'`, 'pct push');
    const group = singleParam(parsed, 'group');
    const owner = `${singleParam(parsed, 'user') ?? ''}${group === undefined ? '' : `:${group}`}`;
    // chown comes first, because it clears the set-user-ID bit.
    const script = 'cat > "$1" && { [ -z "$3" ] || chown "$3" "$1"; } && { [ -z "$2" ] || chmod "$2" "$1"; }';
    const command = [
      '--',
      '/bin/sh',
      '-c',
      script,
      'sh',
      singleParam(parsed, 'destination') ?? '',
      perms,
      owner,
    ];
    const source = singleParam(parsed, 'file') ?? '';
    return withFile(source, 'r', (file) => {
      // A directory can be opened, and reading it would fail only after the destination has been emptied.
      if (fstatSync(file).isDirectory())
        throw new LocalError(`'${source}' is a directory. Push its files one by one, or as a tar archive`);
      return attach(session, parsed, command, [file, 'inherit', 'inherit']);
    });
  },
};

const pullCommand: LocalCommand = {
  spec: {
    words: 'pct pull',
    args: ['vmid', 'path', 'destination'],
    params: { vmid, path: { type: 'string' }, destination: { type: 'string' } },
    required: ['vmid', 'path', 'destination'],
    implied: [],
  },
  description: 'Copies a file from a running container to the node.',
  paramHelp: {
    vmid: vmidHelp,
    path: { description: 'File in the container.' },
    destination: { description: 'Path on the node; an existing file is replaced.' },
  },
  run: (session, parsed) => {
    const command = ['--', '/bin/cat', '--', singleParam(parsed, 'path') ?? ''];
    return replaceOnSuccess(singleParam(parsed, 'destination') ?? '', (file) =>
      attach(session, parsed, command, ['ignore', file, 'inherit']),
    );
  },
};

/** `pct edit 100` is the only way to change raw `lxc.*` lines, which have no corresponding option. */
const editCommand: LocalCommand = {
  spec: { words: 'pct edit', args: ['vmid'], params: { vmid }, required: ['vmid'], implied: [] },
  description:
    'Opens the configuration of a container in an editor ($VISUAL or $EDITOR), including raw lxc.* lines. Changes apply at the next start.',
  paramHelp: { vmid: vmidHelp },
  run: editConfig,
};

async function editConfig(session: Session, parsed: ParsedArguments): Promise<number> {
  const id = encodeURIComponent(singleParam(parsed, 'vmid') ?? '');
  const path = `/nodes/${encodeURIComponent(session.localNode)}/lxc/${id}/document`;
  const { data } = await session.api.call('GET', path, {});
  const { text, digest } = data as { text: string; digest: string };
  const { VISUAL, EDITOR } = session.system.env;
  const [program = 'editor', ...args] = (VISUAL || EDITOR || 'editor').split(/\s+/).filter(Boolean);
  const folder = mkdtempSync(join(tmpdir(), 'pct-edit-'));
  const file = join(folder, `${id}.conf`);
  writeFileSync(file, text, { mode: 0o600 });
  const code = await runProgram(program, [...args, file]);
  const edited = readFileSync(file, 'utf8');
  if (code === exitCode.ok && edited !== text) {
    await session.api.call('PUT', path, { text: edited, digest }).catch((error: unknown) => {
      session.system.err(`your text is kept in ${file}\n`);
      throw error;
    });
  }
  rmSync(folder, { recursive: true });
  if (code === exitCode.ok) return code;
  throw new LocalError(`${program} ended with code ${code}; nothing was changed`);
}

export const containerCommands: readonly LocalCommand[] = [
  enterCommand,
  execCommand,
  consoleCommand,
  pushCommand,
  pullCommand,
  editCommand,
];

/** What an interactive program needs, and what reveals nothing about the node. */
const terminalVariables = ['TERM', 'LANG', 'LC_ALL'];

async function attach(
  session: Session,
  parsed: ParsedArguments,
  command: readonly string[],
  stdio?: StdioOptions,
): Promise<number> {
  // `pct push` and `pct pull`, which redirect `stdio`, must not depend on the caller's environment.
  const choice = stdio === undefined ? singleParam(parsed, 'keep-env') : '0';
  const keeps =
    choice === undefined ? !(await hasOrdinaryUser(session, requireVmid(parsed))) : choice !== '0';
  if (keeps) return runTool(session, parsed, 'lxc-attach', ['--keep-env', ...command], stdio);
  const terminal = terminalVariables.flatMap((name) =>
    process.env[name] ? `${name}=${process.env[name]}` : [],
  );
  const variables = choice === undefined ? ['HOME=/root', ...terminal] : [];
  const args = ['--clear-env', ...variables.flatMap((variable) => ['--set-var', variable]), ...command];
  // lxc-attach itself enters the container, so it gets no environment either.
  return runTool(session, parsed, 'lxc-attach', args, stdio, {});
}

/**
 * Runs an LXC tool against a running container. Resolves with the tool's exit code, which is the exit code of
 * the program in the container.
 */
async function runTool(
  session: Session,
  parsed: ParsedArguments,
  program: string,
  args: readonly string[],
  stdio: StdioOptions = 'inherit',
  env = process.env,
): Promise<number> {
  const id = requireVmid(parsed);
  await assertRunning(session, id);
  const name = ['--name', id, '--lxcpath', `${session.dataDir}/run/lxc`];
  return runProgram(program, [...name, ...args], stdio, {
    ...env,
    PATH: withStandardFolders(process.env.PATH),
  });
}

function requireVmid(parsed: ParsedArguments): string {
  const id = singleParam(parsed, 'vmid') ?? '';
  if (!/^\d+$/.test(id)) throw new UsageError(`'${id}' is no VMID`);
  return id;
}

/** The PATH of a service on Debian 13 lacks /bin and /sbin, where containers such as Alpine have their programs. */
function withStandardFolders(path = ''): string {
  const standard = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];
  return [...new Set([...path.split(':').filter(Boolean), ...standard])].join(':');
}

async function assertRunning(session: Session, id: string): Promise<void> {
  const path = `/nodes/${encodeURIComponent(session.localNode)}/lxc/${id}/status/current`;
  const { data } = await session.api.call('GET', path, {});
  if ((data as { status?: string } | null)?.status === 'running') return;
  throw new LocalError(`CT ${id} does not run; start it first: pct start ${id}`);
}

/**
 * Lets `write` fill a temporary file, which replaces the file at `path` only if the exit code is 0. Devices and pipes,
 * such as /dev/stdout, are written directly.
 */
async function replaceOnSuccess(path: string, write: (file: number) => Promise<number>): Promise<number> {
  const present = existsSync(path) ? statSync(path) : undefined;
  if (present && (!present.isFile() || /^\/dev\/(?:std|fd\/)/.test(path))) return withFile(path, 'w', write);
  const target = present ? realpathSync(path) : path;
  const staged = join(dirname(target), `.pct-pull-${crypto.randomUUID()}`);
  try {
    return await withFile(staged, 'wx', async (file) => {
      if (present) {
        fchownSync(file, present.uid, present.gid);
        fchmodSync(file, present.mode & 0o777);
      }
      const code = await write(file);
      if (code !== exitCode.ok) return code;
      fsyncSync(file);
      renameSync(staged, target);
      return code;
    });
  } finally {
    rmSync(staged, { force: true });
  }
}

async function withFile<T>(
  path: string,
  flags: 'r' | 'w' | 'wx',
  work: (file: number) => Promise<T>,
): Promise<T> {
  let file: number;
  try {
    file = openSync(path, flags);
  } catch (cause) {
    throw new LocalError(`'${path}' cannot be opened: ${(cause as Error).message}`, { cause });
  }
  try {
    return await work(file);
  } finally {
    closeSync(file);
  }
}
