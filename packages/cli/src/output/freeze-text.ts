/** Describes a guest's freeze by HA, from the fields that status responses and resource rows share. */
import { duration, timestamp } from './render.ts';
import { printable } from './width.ts';

/** Returns a line such as `warning: VM 100 has been frozen by HA for 12s …`, or '' if there was no freeze. */
export function freezeLine(row: Readonly<Record<string, unknown>>, subject: string, separator = ':'): string {
  if (row['ha-frozen'] === undefined) return '';
  const length = duration(Number(row['ha-freeze-seconds']));
  const start = timestamp(Number(row['ha-freeze-start']));
  const reason = printable(String(row['ha-freeze-reason']));
  return row['ha-frozen']
    ? `warning${separator} ${subject} has been frozen by HA for ${length}, since ${start}. ${reason}\n`
    : `note${separator} ${subject} was frozen by HA for ${length} from ${start}. ${reason}\n`;
}
