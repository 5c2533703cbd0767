/** Reads the result for one guest from the log of a backup task. Its lines are those of vzdump in Proxmox VE. */
import { type AnyText, Text, textIn } from '@ryokan/api/text.ts';
import { type LogLine, warningsIn } from '../../../util/task-text.ts';

/** Returns undefined if the log reports neither success nor failure. */
export function backupOutcome(
  lines: readonly LogLine[],
  vmid: number,
): { state: 'done' | 'warned' | 'failed'; reasons: AnyText[] } | undefined {
  const indexOf = (prefix: string) => {
    const pattern = new RegExp(`^${prefix} Backup of \\S+ ${vmid}\\b`);
    return lines.findLastIndex(({ t }) => pattern.test(t));
  };
  const end = indexOf('INFO: Finished');
  const failure = lines[indexOf('ERROR:')];
  // A guest that was being migrated gets a second attempt.
  if (failure && lines.indexOf(failure) > end) {
    const text = textIn(failure, 't');
    const reason = text instanceof Text ? text.values[1] : undefined;
    return { state: 'failed', reasons: [reason instanceof Text ? reason : failure.t.replace(/^.*? - /, '')] };
  }
  if (end < 0) return undefined;
  const reasons = warningsIn(lines.slice(Math.max(0, indexOf('INFO: Starting')), end));
  return { state: reasons.length > 0 ? 'warned' : 'done', reasons };
}
