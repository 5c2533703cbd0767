/**
 * Records why changes to a running guest are still pending, so that the reason can be shown later. The
 * reasons are stored in a file next to the guest's PID file. The file is deleted when the guest stops,
 * because nothing is pending then. If a reason is lost (full disk, crash), the pending change itself is
 * unaffected.
 */
import { rmSync } from 'node:fs';
import { type AnyText, textFromWire, type WireText } from '@ryokan/api/text.ts';
import { readTextIfPresent, writeFileAtomic } from '../../../host/files.ts';
import type { GuestConfigFile } from './config-file.ts';
import type { PendingReason } from './hotplug-result.ts';

interface Note {
  /** The pending value, or null if the key is pending deletion. */
  readonly change: string | null;
  readonly reason: AnyText;
}

/** Serialized form of a `Note`. */
interface StoredNote {
  readonly change: string | null;
  readonly reason: string | WireText;
}

/** Reasons by config key. */
export type PendingReasons = Readonly<Record<string, AnyText>>;

/**
 * Records the outcome of applying the `tried` keys. A key's stored reason is cleared if the key was applied,
 * or if this attempt gave no reason why it is still pending.
 */
export async function recordPendingReasons(
  path: string,
  file: GuestConfigFile,
  tried: readonly string[],
  waiting: Readonly<Record<string, PendingReason>>,
): Promise<void> {
  const before = readNotes(path);
  const notes = new Map(Object.entries(before).filter(([key]) => !tried.includes(key)));
  for (const [key, { reason }] of Object.entries(waiting))
    if (reason !== '') notes.set(key, { change: changeOf(file, key), reason });
  // Ignore write errors, because the outcome of the change has already been reported.
  if (notes.size > 0)
    await writeFileAtomic(path, JSON.stringify(Object.fromEntries(notes))).catch(() => undefined);
  else rmSync(path, { force: true });
}

/**
 * Returns the reasons for the pending changes in `file`. Ignores a reason that was recorded for a different
 * pending value.
 */
export function readPendingReasons(path: string, file: GuestConfigFile): PendingReasons {
  const notes = Object.entries(readNotes(path)).filter(
    ([key, note]) =>
      (key in file.pending.properties || key in file.pending.delete) && note.change === changeOf(file, key),
  );
  return Object.fromEntries(notes.map(([key, { reason }]) => [key, reason]));
}

const changeOf = ({ pending }: GuestConfigFile, key: string): string | null =>
  pending.properties[key] ?? null;

function readNotes(path: string): Readonly<Record<string, Note>> {
  try {
    const notes = JSON.parse(readTextIfPresent(path) ?? '{}') as Record<string, StoredNote>;
    return Object.fromEntries(
      Object.entries(notes).map(([key, { change, reason }]) => [
        key,
        { change, reason: typeof reason === 'string' ? reason : (textFromWire(reason) ?? '') },
      ]),
    );
  } catch {
    return {};
  }
}
