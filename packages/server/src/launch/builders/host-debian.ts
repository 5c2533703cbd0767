/** The Debian release of this machine. */
import { readTextIfPresent } from '../../host/files.ts';

export interface DebianRelease {
  /** Such as 13. */
  readonly release: string;
  /** Such as trixie. */
  readonly suite: string;
}

/** Reads os-release(5). */
export function hostDebian(): DebianRelease {
  const text = readTextIfPresent('/etc/os-release') ?? '';
  const field = (name: string) => new RegExp(`^${name}="?([^"\n]*)"?$`, 'm').exec(text)?.[1] ?? '';
  return { release: field('VERSION_ID'), suite: field('VERSION_CODENAME') };
}
