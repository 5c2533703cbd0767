/** Lines, booleans and comments, which all file formats of Proxmox VE write in the same way. */

import { withoutByteOrderMark } from '@ryokan/api/decode-text.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';

/** A line that has no effect, or not the effect that its author intended. */
export interface LineProblem {
  /** Line numbers start at 1. */
  readonly line: number;
  readonly reason: AnyText;
  /**
   * True if the line may well be right: it comes from a later version, or it needs another line that is yet to be
   * written. Such a line is reported, but an edit is not refused because of it.
   */
  readonly isTolerated?: boolean;
}

/** Splits a file into lines, without the byte order mark and the carriage returns that Windows editors add. */
export const fileLines = (text: string): string[] => withoutByteOrderMark(text).split(/\r?\n/);

/** Checks a file that has one record per line. `form` shows the user what a record looks like. */
export const recordProblems = (
  text: string,
  form: string,
  isRecord: (line: string) => boolean,
): LineProblem[] =>
  fileLines(text).flatMap((line, index) =>
    line.trim() === '' || line.trim().startsWith('#') || isRecord(line)
      ? []
      : [{ line: index + 1, reason: msg`[config.notRecord] write it as '${form}'` }],
  );

/** Converts any spelling of a boolean to `1` or `0`. Returns other strings unchanged. */
export const normalizeBoolean = (text: string): string =>
  /^(on|yes|true)$/i.test(text) ? '1' : /^(off|no|false)$/i.test(text) ? '0' : text;

export const booleanKeysOf = (fields: Readonly<Record<string, TSchema>>): string[] =>
  Object.keys(fields).filter((key) => fields[key]?.type === 'boolean');

/** Decodes a percent-encoded comment. A `%` sequence that is not valid UTF-8 was typed by hand and is kept. */
export function decodeComment(text: string): string {
  return text.replace(/(?:%[0-9a-fA-F]{2})+/g, (encoded) => {
    try {
      return decodeURIComponent(encoded);
    } catch {
      return encoded;
    }
  });
}
