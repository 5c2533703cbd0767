/** Reports the extended attributes that a restore or a copy could not set. */
import { msg, type Text } from '@ryokan/api/text.ts';

/**
 * Counts the attributes and ACLs that tar could not set, for example because the container is unprivileged. tar's
 * exit status does not reflect them. On a file system without ACL support, tar reports every file, so the files that
 * had an ACL cannot be told apart.
 */
export class LostAttributes {
  private count = 0;
  private first = '';

  /** Returns true if the line of tar's error output reports such an attribute. */
  take(line: string): boolean {
    const problem =
      /: (Cannot set (?:'.*' extended attribute|POSIX ACLs) .*)/.exec(line)?.[1] ??
      // tar drops an ACL that names a user or group unknown to the sandbox.
      (line.includes(': Cannot acl_from_text') ? line.replace(/^\S*tar: /, '') : undefined);
    if (problem === undefined) return false;
    if (this.count++ === 0) this.first = problem.slice(0, 300);
    return true;
  }

  get warning(): Text | undefined {
    if (this.count === 0) return undefined;
    return msg`[backup.attributesLost] ${this.count} extended attributes were not restored. Some need a privileged container or another storage. The first error: ${this.first}`;
  }
}
