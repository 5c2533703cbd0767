/**
 * Reads files from a container backup by running tar in a sandbox. Every request scans the entire archive.
 */

import { chmod, open } from 'node:fs/promises';
import { compressionOf, tarDecompressOptions } from '../../host/archive-compression.ts';
import { type RunOptions, run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';
import { withStreamPipe } from '../../host/process/stream-pipe.ts';
import { stagingPath } from '../../storage/uploads/staging.ts';
import type { FoundFile } from '../files/file-system.ts';
import type { BackupSource } from '../restore/source.ts';
import type { ExtractTarget, FileBrowser, PathInBackup } from '../strategy.ts';
import { storedFiles } from './restore-container.ts';

const memoryLimitBytes = 2 * 1024 ** 3;

/** Directory in the archive that holds the config. It is not part of the container's files. */
const hiddenConfigDir = 'etc/vzdump';

/** A path in a container backup is the path in the container, such as `etc/motd`. */
export const containerFiles: FileBrowser = { list, extract, extractedPath: (place) => place };

async function list(scratch: string, { backup, place: folder, signal }: PathInBackup): Promise<FoundFile[]> {
  const found = new Map<string, FoundFile>();
  const onLine = (line: string, stream: 'stdout' | 'stderr') => {
    const entry = stream === 'stdout' ? parseTarLine(line) : undefined;
    if (!entry) return;
    const { path, ...file } = entry;
    const inside = folder === '' ? path : path.startsWith(`${folder}/`) ? path.slice(folder.length + 1) : '';
    if (inside !== '' && !inside.includes('/') && path !== hiddenConfigDir)
      found.set(inside, { ...file, name: inside });
  };
  const args = ['--list', '--verbose', '--numeric-owner', '--full-time', '--quoting-style=escape'];
  await runTar(backup, scratch, args, { signal, onLine });
  return [...found.values()];
}

async function extract(
  scratch: string,
  { backup, place, signal }: PathInBackup,
  target: ExtractTarget,
): Promise<void> {
  const member = ['--no-wildcards', `./${place}`];
  if ('file' in target) {
    await runTar(backup, scratch, ['--extract', '--to-stdout', ...member], { signal, stdout: target.file });
    return;
  }
  await chmod(target.folder, 0o700);
  const args = ['--extract', '--no-same-owner', '--no-same-permissions', '--directory=/out', ...member];
  await runTar(backup, scratch, args, { signal }, { '/out': target.folder });
}

async function runTar(
  backup: BackupSource,
  scratch: string,
  args: readonly string[],
  options: Pick<RunOptions, 'signal' | 'onLine' | 'stdout'>,
  write: Readonly<Record<string, string>> = {},
): Promise<void> {
  const tar = async (unpack: readonly string[], stdin: number) => {
    const command = await sandboxed({ read: {}, write, memory: memoryLimitBytes }, '/usr/bin/tar', [
      ...unpack,
      '--file=-',
      ...args,
    ]);
    // Accept exit code 2, because the sandbox cannot create device nodes and they are not needed.
    await run(command.program, command.args, {
      ...options,
      stdin,
      waitForExitOnAbort: true,
      okCodes: [0, 2],
    });
  };
  if (typeof backup !== 'string')
    return withStreamPipe(stagingPath(scratch), storedFiles(backup), (file) => tar([], file));
  const file = await open(backup, 'r');
  try {
    await tar(tarDecompressOptions(await compressionOf(file)), file.fd);
  } finally {
    await file.close();
  }
}

/**
 * Parses a line such as `-rw-r--r-- 0/0 5 2026-01-31 10:20:30 ./etc/motd`. A symbolic link is followed by
 * ` -> target`.
 */
export function parseTarLine(
  line: string,
): (Omit<FoundFile, 'name'> & { readonly path: string }) | undefined {
  const [, kind, size, date, time, rest = ''] =
    /^(.)\S+ +\S+ +([\d,]+) (\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d)(?:\.\d+)? (.*)$/.exec(line) ?? [];
  if (kind === undefined) return undefined;
  const [name = ''] = kind === 'l' ? rest.split(' -> ') : kind === 'h' ? rest.split(' link to ') : [rest];
  const path = unescaped(name).replace(/^\.\//, '').replace(/\/$/, '');
  if (path === '' || path === '.') return undefined;
  const types = { d: 'folder', l: 'link', '-': 'file', h: 'file' } as const;
  const type = types[kind as keyof typeof types] ?? 'other';
  // The sandbox has no time zone configured, so timestamps are in UTC.
  const seconds = Math.floor(Date.parse(`${date}T${time}Z`) / 1000);
  return { path, type, size: /^\d+$/.test(size ?? '') ? Number(size) : 0, time: seconds };
}

const escapes: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', '\\': '\\', ' ': ' ' };

/**
 * Decodes the escapes that tar uses for special characters: C-style escapes and octal bytes such as `\346`.
 */
function unescaped(text: string): string {
  const bytes: Buffer[] = [];
  for (const [part] of text.matchAll(/\\[0-7]{3}|\\.|[^\\]+/gs)) {
    if (/^\\[0-7]{3}$/.test(part)) bytes.push(Buffer.from([Number.parseInt(part.slice(1), 8)]));
    else bytes.push(Buffer.from(part.startsWith('\\') ? (escapes[part.slice(1)] ?? part.slice(1)) : part));
  }
  return Buffer.concat(bytes).toString('utf8');
}
