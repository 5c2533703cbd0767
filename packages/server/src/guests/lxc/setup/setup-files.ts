/**
 * File access for the setup steps. Skips files that the container's owner has marked with a `.pve-ignore`
 * file.
 */

import { posix } from 'node:path';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { withSection } from './marked-section.ts';
import type { ContainerTree, WriteOptions } from './tree.ts';

export class SetupFiles {
  constructor(
    readonly tree: ContainerTree,
    private readonly log: (line: AnyText) => void,
  ) {}

  /**
   * Returns whether the file is marked as ignored. For example, `/etc/.pve-ignore.hosts` protects /etc/hosts.
   */
  isIgnored(path: string): boolean {
    return (
      this.tree.kind(posix.join(posix.dirname(path), `.pve-ignore.${posix.basename(path)}`), false) !==
      undefined
    );
  }

  /** Writes the file, unless it is ignored. */
  write(path: string, text: string, options: WriteOptions = {}): void {
    if (this.isIgnored(path))
      this.log(
        msg('lxc.fileIgnored')`'${path}' is not changed because of '.pve-ignore.${posix.basename(path)}'`,
      );
    else this.tree.write(path, text, options);
  }

  /** Applies `change` to the file's content. A missing file is treated as empty. */
  edit(path: string, change: (text: string) => string, options: WriteOptions = {}): void {
    if (this.isIgnored(path)) return;
    const before = this.tree.read(path);
    const after = change(before ?? '');
    if (after !== (before ?? '')) this.tree.write(path, after, options);
  }

  /** Sets the content of the managed section in a file. */
  setSection(path: string, content: string, place: 'top' | 'bottom', options: WriteOptions = {}): void {
    this.edit(path, (text) => withSection(text, content, place), options);
  }

  remove(path: string): void {
    if (!this.isIgnored(path)) this.tree.remove(path);
  }

  has(path: string): boolean {
    return this.tree.kind(path) !== undefined;
  }
}
