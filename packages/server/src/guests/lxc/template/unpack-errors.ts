/** Errors for templates and backups that cannot be unpacked. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { ExecError } from '../../../host/process/exec.ts';

export function unusable(name: string, problem: string, cause?: unknown): RyokanError {
  return new RyokanError(
    'unsupported',
    msg`[lxc.templateUnusable] '${name}' is not a usable container template: ${problem}`,
    { cause },
  );
}

/** Maps tar errors to user-facing explanations. The first match wins. */
const errorExplanations: readonly (readonly [RegExp, string])[] = [
  [
    /Cannot mknod: Operation not permitted/,
    'it has device nodes outside /dev, which an unprivileged container cannot have',
  ],
  [
    /does not look like a tar archive|not in (gzip|lzop) format|File format not recognized|unsupported format|not a bzip2 file/,
    'it is not a tar archive',
  ],
  [
    /Memory usage limit|Frame requires too much memory|Memory exhausted|Cannot allocate memory/,
    'reading it takes too much memory',
  ],
  [/[Uu]nexpected (EOF|end)|premature end|truncated/, 'it is incomplete; download it again'],
  [/Cannot change ownership|Invalid argument/, "it has owners that are outside the container's id range"],
  [
    /Child (returned status|died)|crc error|corrupt|invalid compressed data|Skipping to next header|data integrity/i,
    'it is damaged; download it again',
  ],
];

export function explain(name: string, error: ExecError, complaints: readonly string[]): RyokanError {
  const stderrText = complaints.join('\n');
  const explanation = errorExplanations.find(([pattern]) => pattern.test(stderrText))?.[1];
  const first = firstComplaint(error, complaints);
  return unusable(name, explanation === undefined ? first : `${explanation} (${first})`, error);
}

/** Returns the first line that has text, because gzip's error output starts with an empty line. */
export const firstComplaint = (error: ExecError, complaints: readonly string[]): string =>
  complaints
    .find((line) => line.trim() !== '')
    ?.replace(/^tar: /, '')
    .slice(0, 300) ?? error.message;

export const damagedBackup = (name: string, problem: AnyText): RyokanError =>
  new RyokanError(
    'failed',
    msg`[backup.notUnpackable] the backup '${name}' cannot be unpacked: ${problem}. Restore another backup, or use --ignore-unpack-errors to restore the remaining files`,
  );

export const repeatedName = (name: string, path: string): RyokanError =>
  damagedBackup(name, msg`[backup.nameRepeated] it has the name '/${path.slice(0, 200)}' more than once`);

export const diskTooSmall = (name: string): RyokanError =>
  new RyokanError(
    'no-space',
    msg`[lxc.diskTooSmall] the container's disk is too small for the template '${name}'. Choose a larger disk`,
  );

export const backupTooLarge = (name: string): RyokanError =>
  new RyokanError(
    'no-space',
    msg`[backup.volumeTooSmall] the files of the backup '${name}' do not fit on the container's volumes. Choose larger ones with --rootfs STORAGE:SIZE or --mpN STORAGE:SIZE,mp=PATH`,
  );
