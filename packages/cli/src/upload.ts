/** `pvesm upload` copies a local file to a storage, using the same API steps as an HTTPS upload. */
import { constants, promises as files } from 'node:fs';
import { basename, join } from 'node:path';
import { tryParseFileName } from '@ryokan/api/schema/volume-id.ts';
import type { ParamValues, ParsedArguments } from './arguments.ts';
import { exitCode, LocalError, UsageError } from './errors.ts';
import { type LocalCommand, singleParam } from './local-command.ts';
import { machineReadableText } from './output/render.ts';
import type { Session } from './session.ts';
import { followAndReport, upidNode } from './task-follow.ts';

const words = 'pvesm upload';

export const uploadCommand: LocalCommand = {
  spec: {
    words,
    args: ['storage', 'file'],
    params: {
      storage: { type: 'string', format: 'pve-storage-id' },
      file: { type: 'string', format: 'file' },
      content: { type: 'string', enum: ['iso', 'vztmpl', 'import'] },
      filename: { type: 'string' },
      checksum: { type: 'string' },
      'checksum-algorithm': { type: 'string', enum: ['md5', 'sha1', 'sha224', 'sha256', 'sha384', 'sha512'] },
    },
    required: ['storage', 'file'],
    implied: [],
  },
  description: 'Copies an ISO image, a container template or a disk image from this machine to a storage.',
  paramHelp: {
    storage: { description: 'The storage identifier.' },
    file: { description: 'Path of the file.' },
    content: { description: 'Content type. Default: determined by the file extension.' },
    filename: { description: 'Name on the storage. Default: name of the file.' },
    checksum: { description: 'Expected checksum of the file, hexadecimal.' },
  },
  run: upload,
};

async function upload(session: Session, parsed: ParsedArguments): Promise<number> {
  const file = singleParam(parsed, 'file') ?? '';
  const filename = singleParam(parsed, 'filename') ?? basename(file);
  const content = singleParam(parsed, 'content') ?? contentOf(filename);
  if (content === undefined)
    throw new UsageError(`what is in '${filename}'? Say --content iso|vztmpl|import`, words);
  const info = await files.stat(file).catch((cause: NodeJS.ErrnoException) => {
    throw new UsageError(
      cause.code === 'ENOENT' ? `there is no file '${file}'` : `${file}: ${cause.message}`,
      words,
    );
  });
  if (!info.isFile()) throw new UsageError(`'${file}' is no file`, words);
  const params: ParamValues = { content, filename };
  for (const name of ['checksum', 'checksum-algorithm'] as const) {
    const value = singleParam(parsed, name);
    if (value !== undefined) params[name] = value;
  }
  const send = sender(session, singleParam(parsed, 'storage') ?? '', info.size);
  // Let the daemon check the name, content type and free space before any data is copied.
  await send('begin', params);
  const { randomBytes } = await import('node:crypto');
  const copy = join(session.dataDir, 'spool', `pveupload-${randomBytes(16).toString('hex')}`);
  // Catch Ctrl-C during the copy, so that the spool file is cleaned up.
  let interrupted = false;
  const release = session.system.onInterrupt(() => {
    interrupted = true;
  });
  try {
    // Use a reflink if the file system supports it.
    await files
      .copyFile(file, copy, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE)
      .catch((cause: Error) => {
        throw new LocalError(`${file} cannot be copied to ${copy}: ${cause.message}`, { cause });
      });
    if (interrupted) return exitCode.interrupted;
    release();
    return await followUploadTask(session, await send('commit', { ...params, tmpfilename: copy }));
  } finally {
    release();
    await files.unlink(copy).catch(() => {});
  }
}

type Send = (phase: 'begin' | 'commit', params: ParamValues) => Promise<unknown>;

/**
 * Returns a function that sends the `begin` and `commit` requests of an upload. For HTTPS uploads, the
 * gateway sends these requests.
 */
function sender(session: Session, storage: string, size: number): Send {
  const node = encodeURIComponent(session.localNode);
  const path = `/nodes/${node}/storage/${encodeURIComponent(storage)}/upload`;
  return async (phase, params) => {
    const headers = { 'X-Ryokan-Upload': `${phase} ${size}` };
    return (await session.api.call('POST', path, params, { headers })).data;
  };
}

/** Waits for the task that moves the spool file into the storage, and returns the exit code. */
async function followUploadTask(session: Session, response: unknown): Promise<number> {
  const { system, output } = session;
  const write = output.quiet ? () => {} : output.format === 'text' ? system.out : system.err;
  const code =
    upidNode(response) === undefined
      ? exitCode.ok
      : await followAndReport(session, response as string, write);
  const machine = await machineReadableText(response, output.format);
  if (machine !== undefined && !output.quiet) system.out(machine);
  return code;
}

function contentOf(filename: string): string | undefined {
  if (/\.(iso|img)$/i.test(filename)) return 'iso';
  if (/\.tar\.(gz|xz|zst|bz2)$/i.test(filename)) return 'vztmpl';
  return tryParseFileName('import', filename) ? 'import' : undefined;
}
