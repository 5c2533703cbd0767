/**
 * The lines of the backup log that monitoring tools such as Checkmk parse. Their English text is that of Proxmox VE, which
 * calls every guest a VM. Checkmk discards a backup without a start time or without one of the lines about its size, and the
 * whole log if a guest starts before the previous one has finished or failed.
 */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';

/** Formats a time as `2026-01-31 23:59:59` in the node's time zone. */
export const logTime = (time: Date): string =>
  new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace('T', ' ');

export const startLines = (vmid: number, type: string, begin: Date): Text[] => [
  msg`[backup.guestStarts] Starting Backup of ${'VM'} ${vmid} (${type})`,
  msg`[backup.startedAt] Backup started at ${logTime(begin)}`,
];

export const finishLines = (vmid: number, begin: Date, end = new Date()): Text[] => [
  msg`[backup.guestDone] Finished Backup of ${'VM'} ${vmid} (${duration(end.getTime() - begin.getTime())})`,
  msg`[backup.finishedAt] Backup finished at ${logTime(end)}`,
];

/** After a cancellation, the error only says how a program or a request was interrupted. */
export const failureReason = (error: unknown, signal: AbortSignal): AnyText =>
  signal.aborted ? msg`[backup.cancelled] the backup was cancelled` : textOf(error);

/** Unlike the other lines, these include their level. */
export const failureLines = (vmid: number, reason: AnyText): Text[] => [
  msg`[backup.guestFailed] ERROR: Backup of ${`VM ${vmid}`} failed - ${reason}`,
  msg`[backup.failedAt] INFO: Failed at ${logTime(new Date())}`,
];

/** For the disks of a VM. `beginMs` is a value of `performance.now()`, here and below. */
export function transferredLine(bytes: number, beginMs: number): Text {
  const seconds = secondsSince(beginMs);
  return msg`[backup.transferred] transferred ${readableSize(bytes)} in ${Math.round(seconds)} seconds (${speed(bytes, seconds)})`;
}

/** For the archive of a container, before compression. */
export const writtenLine = (bytes: number, beginMs: number): Text =>
  msg`[backup.bytesWritten] Total bytes written: ${String(bytes)} (${readableSize(bytes)}, ${speed(bytes, secondsSince(beginMs))})`;

/** For the deduplicated backup of a container. `stored` counts the new chunks after compression. */
export const deduplicatedLine = (
  archive: string,
  { read, total, stored }: Readonly<Record<'read' | 'total' | 'stored', number>>,
  beginMs: number,
): Text =>
  msg`[backup.hadToBackUp] ${archive}: had to backup ${readableSize(read)} of ${readableSize(total)} (compressed ${readableSize(stored)}) in ${secondsSince(beginMs).toFixed(2)}s`;

const secondsSince = (beginMs: number): number => Math.max(0.001, (performance.now() - beginMs) / 1000);

const speed = (bytes: number, seconds: number): string => `${readableSize(Math.round(bytes / seconds))}/s`;

function duration(milliseconds: number): string {
  const seconds = Math.round(milliseconds / 1000);
  return [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60, seconds % 60]
    .map((part) => String(part).padStart(2, '0'))
    .join(':');
}
