/** Finds the lines of a guest config that have no effect or prevent the guest from starting. */
import { checkValue } from '@ryokan/api/check-value.ts';
import { messageOf, textOf } from '@ryokan/api/errors.ts';
import { lxcStoredFields } from '@ryokan/api/schema/lxc-config.ts';
import { qemuStoredFields } from '@ryokan/api/schema/qemu-config.ts';
import { fileLines } from '../config-store/documents/file-text.ts';
import { type ConfigProperties, salvageConfigFile } from '../guests/core/config/config-file.ts';
import { ignoredMembersMessage, laterMembersIn } from '../guests/core/config/config-values.ts';
import type { GuestType } from '../guests/core/guest-store.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { type Fields, type FileProblem, invalidValue, unknownOption } from './option-problems.ts';

const fieldsByType = { qemu: qemuStoredFields, lxc: lxcStoredFields } as unknown as Record<GuestType, Fields>;

/** The values in snapshots are not checked: they describe the past, and cannot be changed through the API. */
export function guestProblems(type: GuestType, vmid: number, text: string): FileProblem[] {
  const { file, problems } = salvageConfigFile(text);
  const lines = fileLines(text);
  const pendingStart = lines.findIndex((line) => /^\[(pve:)?pending\]/i.test(line)) + 1;
  /** Returns the number of the last matching line in the section whose first line has the index `start`. */
  const lineIn = (start: number, matches: (line: string) => boolean): number => {
    const end = lines.findIndex((line, index) => index >= start && line.startsWith('['));
    return Math.max(start, lines.slice(0, end < 0 ? undefined : end).findLastIndex(matches)) + 1;
  };
  const valueProblems = (properties: ConfigProperties, start: number): FileProblem[] =>
    Object.entries(properties).flatMap(([key, value]) => {
      const fields = fieldsByType[type];
      const schema = Object.hasOwn(fields, key) ? fields[key] : undefined;
      const line = () => lineIn(start, (candidate) => candidate.startsWith(`${key}:`));
      if (!schema) return [unknownOption(key, Object.keys(fields), line())];
      const { error } = checkValue(schema, value, { isStored: true });
      if (error !== undefined) return [invalidValue(key, error, line())];
      const later = laterMembersIn(schema, value);
      return later.length > 0
        ? [{ line: line(), reason: ignoredMembersMessage(key, later), isTolerated: true }]
        : [];
    });
  const found = [
    ...problems.map(({ line, problem }) => ({ line, reason: problem, hasOwnWarning: true })),
    ...valueProblems(file.properties, 0),
    ...valueProblems(file.pending.properties, pendingStart),
  ];
  try {
    guestDrivers[type].config.assertRawLinesValid?.(file.properties, vmid);
  } catch (error) {
    found.push({
      line: lineIn(0, (line) => messageOf(error).includes(`'${line.trimEnd()}'`)),
      reason: textOf(error),
    });
  }
  return found;
}
