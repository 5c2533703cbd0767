/** Runs ZFS commands, parses their tables into rows and translates their errors. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError } from '../../host/process/exec.ts';
import { runTool } from '../../host/process/tools.ts';
import { deadline } from '../../util/deadline.ts';
import { cachedInOperation, clearOperationCache } from '../../util/operation-cache.ts';
import { imageInUseError } from '../core/errors.ts';

const queryTimeout = deadline(120_000, 'fixed');
const changeTimeout = deadline(120_000, 'progress');

/** Runs `zfs` or `zpool`. Rejects with RyokanError for errors that the user can fix. */
export async function zfs(
  program: 'zfs' | 'zpool',
  args: readonly string[],
  timeout = ['list', 'status', 'get'].includes(args[0] ?? '') ? queryTimeout : changeTimeout,
): Promise<string> {
  const work = async () => (await runTool(program, args, { timeout })).stdout;
  try {
    if (args[0] === 'list') return await cachedInOperation([program, ...args].join(' '), work);
    return await work().finally(clearOperationCache);
  } catch (error) {
    throw error instanceof ExecError ? await translateError(error) : error;
  }
}

/** Returns true if `error` comes from `zfs` and the program's error output matches. */
export function failedWith(error: unknown, pattern: RegExp): boolean {
  const cause = error instanceof RyokanError ? error.cause : error;
  return cause instanceof ExecError && pattern.test(cause.stderr);
}

async function translateError(error: ExecError): Promise<unknown> {
  const { stderr } = error;
  const missing = /cannot open '([^']+)': (?:dataset does not exist|no such pool)/.exec(stderr)?.[1];
  if (missing !== undefined) {
    return new RyokanError(
      'state',
      msg`[storage.noDataset] the ZFS dataset '${missing}' does not exist on this node. Import its pool first`,
      { cause: error },
    );
  }
  if (/is busy/i.test(stderr)) {
    const dataset = /'([^']+)': dataset is busy/.exec(stderr)?.[1];
    return imageInUseError(dataset && `/dev/zvol/${dataset}`, error);
  }
  if (/out of space|no space left/i.test(stderr)) {
    return new RyokanError('no-space', msg`[storage.fullWith] the storage is full: ${stderr.trim()}`, {
      cause: error,
    });
  }
  return error;
}

/**
 * Returns the rows of `zfs list` or `zpool list` with the given properties as strings. Sizes are in bytes,
 * and `-` means not applicable.
 */
export async function zfsRows<Field extends string>(
  program: 'zfs' | 'zpool',
  fields: readonly Field[],
  args: readonly string[] = [],
): Promise<Readonly<Record<Field, string>>[]> {
  const text = await zfs(
    program,
    ['list', '-H', '-p', '-o', fields.join(','), ...args],
    deadline(20_000, 'load'),
  );
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const values = line.split('\t');
      const entries = fields.map((field, index) => [field, values[index] ?? '']);
      return Object.fromEntries(entries) as Record<Field, string>;
    });
}
