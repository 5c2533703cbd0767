/** Reads the config files of a container from its backup. */
import { open } from 'node:fs/promises';
import { compressionOf, tarDecompressOptions } from '../../host/archive-compression.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { isReadableInSandbox, sandboxed } from '../../host/process/sandbox.ts';
import type { ByteReader } from '../../util/byte-reader.ts';
import { readTar } from '../../util/tar-stream/tar-reader.ts';
import { findInHead } from '../core/decompress.ts';
import type { BackupSource } from '../core/source.ts';
import { configFolder } from './archived-config.ts';
import { revealMeta } from './portable-config.ts';

/** tar has one exit code for all errors, and also reports a missing member if the archive is damaged before it. */
const onlyNotFound =
  /^(?:\S*tar: Ignoring unknown extended header .*\n)*\S*tar: \S+: Not found in archive\n\S*tar: Exiting with .*\s*$/;

/** Returns a config file from a container backup, or undefined if the backup does not contain it. */
export async function readContainerConfig(
  source: BackupSource,
  file: 'pct.conf' | 'pct.fw',
  signal?: AbortSignal,
): Promise<string | undefined> {
  const text = await readStoredFile(source, file, signal);
  return text !== undefined && file === 'pct.conf' ? revealMeta(text) : text;
}

async function readStoredFile(
  source: BackupSource,
  file: string,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  if (typeof source !== 'string')
    return (await source.blob(file === 'pct.fw' ? 'fw.conf' : file))?.toString('utf8');
  const path = `${configFolder}/${file}`;
  const text = await findInHead(source, (bytes) => findText(bytes, path));
  // An archive that the sandbox cannot read cannot be restored, so its config must not be readable either.
  return text !== undefined && (await isReadableInSandbox(source)) ? text : extractText(source, path, signal);
}

async function findText(bytes: ByteReader, path: string): Promise<string | undefined> {
  for await (const { entry, data } of readTar(bytes, true)) {
    if (entry.path !== path) continue;
    const content = Buffer.concat(await Array.fromAsync(data(entry.size)));
    return entry.type === 'file' && content.length === entry.size ? content.toString('utf8') : undefined;
  }
  return undefined;
}

async function extractText(
  source: string,
  path: string,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const archive = await open(source, 'r');
  const compression = await compressionOf(archive).finally(() => archive.close());
  const args = ['--extract', '--file=/archive', '--to-stdout', '--occurrence=1', `./${path}`];
  const sandbox = { read: { '/archive': source }, memory: 2 * 1024 ** 3, withoutProc: true };
  const command = await sandboxed(sandbox, '/usr/bin/tar', [...tarDecompressOptions(compression), ...args]);
  try {
    return (await run(command.program, command.args, signal ? { signal } : {})).stdout;
  } catch (error) {
    if (error instanceof ExecError && onlyNotFound.test(error.stderr)) return undefined;
    throw error;
  }
}
