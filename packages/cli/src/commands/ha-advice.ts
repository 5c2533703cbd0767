/** Prints advisory notes for a guest that was just added as an HA resource. */
import type { ParamValues } from '../arguments.ts';
import { isRecord } from '../output/render.ts';
import { printable } from '../output/width.ts';
import type { Session } from '../session.ts';

export async function printHaAdvice({ api, system, output }: Session, { sid }: ParamValues): Promise<void> {
  if (output.quiet) return;
  // Ignore errors, because the resource has already been added and the advice is optional.
  const { data } = await api
    .call('GET', '/cluster/ha/advice', { sid: String(sid) })
    .catch(() => ({ data: [] }));
  for (const row of Array.isArray(data) ? data.filter(isRecord) : [])
    system.err(`note: ${printable(String(row.advice))}\n`);
}
