/** The failure of rsync or tar while it copies a tree. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ExecError } from '../../../host/process/exec.ts';

export const isNoSpaceOutput = (output: string): boolean =>
  /No space left on device|Disk quota exceeded/.test(output);

/** The message is the program's first complaint. Callers add what was copied, and why. */
export class CopyError extends Error {
  readonly isNoSpace: boolean;

  constructor(
    readonly output: string,
    options?: ErrorOptions,
  ) {
    super(output.split('\n').find(Boolean)?.slice(0, 300), options);
    this.isNoSpace = isNoSpaceOutput(output);
  }

  static from(cause: ExecError): CopyError {
    return new CopyError(cause.stderr.trim() || cause.message, { cause });
  }

  /** Returns the error for the volume with the config key `key`. */
  forVolume(key: string): RyokanError {
    const text = this.isNoSpace
      ? msg`[lxc.copyNoSpace] '${key}' could not be copied: the new volume or its storage is full`
      : msg`[lxc.copyFailed] '${key}' could not be copied: ${this.message}`;
    return new RyokanError(this.isNoSpace ? 'no-space' : 'failed', text, { cause: this });
  }
}
