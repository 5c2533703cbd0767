/** Runs one benchmark in this process. */

import { note } from '@ryokan/admin/terminal.ts';
import { messageOf } from '@ryokan/api/errors.ts';
import { packageVersions } from '../../test/support/images/debian-packages.ts';
import { type Bench, CannotMeasure } from '../lib/figure.ts';
import { failure, type Outcome } from './run.ts';
import { selection } from './selection.ts';

export async function measure(name: string, bench: Bench): Promise<Outcome> {
  try {
    const measured = await bench({ note: (line) => note(`bench: ${name}: ${line}`) });
    return {
      figures: measured.map((figure) => ({ bench: name, ...figure })),
      peers: await peerVersions(selection[name]?.peers ?? []),
    };
  } catch (error) {
    if (error instanceof CannotMeasure)
      return { figures: [], problem: { reason: error.message, isFailure: false } };
    note(`bench: ${name} failed: ${error instanceof Error ? error.stack : String(error)}`);
    return failure(messageOf(error));
  }
}

/** Omits the packages that are not installed. */
async function peerVersions(names: readonly string[]): Promise<Record<string, string>> {
  const lines = await Promise.all(names.map((name) => packageVersions([name]).catch(() => [])));
  return Object.fromEntries(lines.flat().map((line) => line.split(' ')));
}
