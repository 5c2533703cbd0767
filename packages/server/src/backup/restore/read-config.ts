/** Reads the guest config from a backup without reading the disks. */
import { open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { compressionOf, tarDecompressOptions } from '../../host/archive-compression.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';
import { configFolder } from '../container/archive-container.ts';
import { readVmaHeader } from '../vma/reader.ts';
import { withDecompressed } from './decompress.ts';
import type { BackupSource } from './source.ts';

export type ConfigFile = 'pct.conf' | 'pct.fw';

/** Returns the contents of `qemu-server.conf`. */
export async function readVmConfig(source: BackupSource, signal?: AbortSignal): Promise<string> {
  const config =
    typeof source === 'string'
      ? (await withDecompressed(source, signal, readVmaHeader)).files.find(
          ({ name }) => name === 'qemu-server.conf',
        )?.data
      : await source.blob('qemu-server.conf');
  if (!config) throw noConfig();
  return config.toString('utf8');
}

/** Returns a config file from a container backup, or undefined if the backup does not contain it. */
export async function readContainerConfig(
  source: BackupSource,
  file: ConfigFile,
  signal?: AbortSignal,
): Promise<string | undefined> {
  if (typeof source !== 'string')
    return (await source.blob(file === 'pct.fw' ? 'fw.conf' : file))?.toString('utf8');
  const archive = await open(source, 'r');
  const compression = await compressionOf(archive).finally(() => archive.close());
  const wanted = `./${configFolder}/${file}`;
  const args = ['--extract', '--file=/archive', '--to-stdout', '--occurrence=1', wanted];
  const sandbox = { read: { '/archive': source }, memory: 2 * 1024 ** 3 };
  const command = await sandboxed(sandbox, '/usr/bin/tar', [...tarDecompressOptions(compression), ...args]);
  try {
    return (await run(command.program, command.args, signal ? { signal } : {})).stdout;
  } catch (error) {
    if (error instanceof ExecError && /Not found in archive/.test(error.stderr)) return undefined;
    throw error;
  }
}

export const noConfig = () =>
  new RyokanError(
    'unsupported',
    msg('backup.noConfig')`The file contains no guest configuration, so it is not a backup`,
  );
