/**
 * File access for the setup steps. Skips files that the container's owner has marked with a `.pve-ignore` file, and
 * files that NixOS generates. The `provide` methods also keep the owner's changes until the setting behind a file changes.
 */

import { posix } from 'node:path';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { outsideSection, section, withSection } from './marked-section.ts';
import type { ContainerTree, WriteOptions } from './tree.ts';
import { digestOf, readRecord, type Written, writeRecord } from './written-record.ts';

const hiddenSibling = (path: string, prefix: string, suffix = ''): string =>
  posix.join(posix.dirname(path), `.${prefix}${posix.basename(path)}${suffix}`);

export interface ProvideOptions extends WriteOptions {
  /** The container options that the content depends on, if it also depends on the node's settings. */
  readonly setting?: unknown;
}

/** Returns the part of a file that the setup generates: the marked section if there is one, or else all of it. */
const generatedPart = (text: string): string => section(text) ?? text;

/** Only the start of a file is compared. A hosts file with a block list can be larger than `ContainerTree.read` allows. */
const maxComparedBytes = 1024 * 1024;

export class SetupFiles {
  private readonly record: Map<string, Written>;

  /** With `isNew`, the files are those of a template, so nothing in them counts as a change by the owner. */
  constructor(
    readonly tree: ContainerTree,
    private readonly log: (line: AnyText) => void,
    { isNew = false } = {},
  ) {
    this.record = isNew ? new Map() : readRecord(tree);
  }

  /** Returns whether the file must not be changed. For example, `/etc/.pve-ignore.hosts` protects /etc/hosts. */
  isIgnored(path: string): boolean {
    return this.isMarked(path) || this.isInNixStore(path);
  }

  /** Writes the file, unless it is ignored. */
  write(path: string, text: string, options: WriteOptions = {}): void {
    if (this.isMarked(path))
      this.log(
        msg`[lxc.fileIgnored] '${path}' is not changed because of '.pve-ignore.${posix.basename(path)}'`,
      );
    else if (!this.isInNixStore(path)) this.tree.write(path, text, options);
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

  /**
   * Calls `apply`, unless it has been called for the same `setting` before and the file still exists. `setting` must
   * contain all options of the container that `apply` depends on. If `apply` removes lines of the owner, the owner's
   * version is saved.
   *
   * Set `followsNode` if `apply` also uses settings of the node, such as its DNS servers. These can change without the
   * owner's knowledge, so they are applied only while the generated part of the file is unchanged. `apply` is then
   * called with `isRefresh`.
   */
  provide(
    path: string,
    setting: unknown,
    apply: (isRefresh: boolean) => void,
    { followsNode = false } = {},
  ): void {
    const isCurrent = this.isNoted(path, JSON.stringify(setting)) === true && this.contentOf(path) !== '';
    if (isCurrent && (!followsNode || this.isChanged(path) || this.isTooLarge(path))) return;
    this.keepingChanges(path, () => apply(isCurrent));
    if (this.isIgnored(path)) this.record.delete(path);
    else this.note(path, JSON.stringify(setting));
  }

  /** Provides a file whose entire content is generated. Returns true if its setting has changed since the last setup. */
  provideFile(path: string, text: string, { setting, ...options }: ProvideOptions = {}): boolean {
    const isNewSetting = this.isNoted(path, JSON.stringify(setting ?? text)) === false;
    this.provide(path, setting ?? text, () => this.write(path, text, options), {
      followsNode: setting !== undefined,
    });
    if (this.isChanged(path) && !this.isIgnored(path))
      this.log(
        msg`[lxc.fileKept] '${path}' was changed in the container and is kept. Delete it to have it generated again`,
      );
    return isNewSetting;
  }

  /** Creates a symlink once. The owner may remove or replace it, for example with `systemctl disable`. */
  provideLink(path: string, target: string): void {
    if (this.record.has(path) || this.isIgnored(path)) return;
    this.tree.link(path, target);
    this.note(path, target);
  }

  /** Removes a provided file or symlink whose setting is gone. */
  withdraw(path: string): void {
    this.keepingChanges(path, () => this.remove(path));
    this.record.delete(path);
  }

  /** Returns the provided paths that are directly in the folder. */
  providedIn(folder: string): string[] {
    return [...this.record.keys()].filter((path) => posix.dirname(path) === folder);
  }

  /** Records a setting for a path without writing the path. */
  note(path: string, setting: string): void {
    this.record.set(path, { setting: digestOf(setting), content: this.contentDigest(path) });
  }

  /** Returns whether `note` was last called with this setting, or undefined if the path has no record. */
  isNoted(path: string, setting: string): boolean | undefined {
    const written = this.record.get(path);
    return written && written.setting === digestOf(setting);
  }

  /** Without this call, the next setup provides every file again. */
  saveRecord(): void {
    writeRecord(this.tree, this.record);
  }

  remove(path: string): void {
    if (!this.isIgnored(path)) this.tree.remove(path);
  }

  has(path: string): boolean {
    return this.tree.kind(path) !== undefined;
  }

  private isMarked(path: string): boolean {
    return this.tree.kind(hiddenSibling(path, 'pve-ignore.'), false) !== undefined;
  }

  /** Writing through such a symlink would corrupt the store, and NixOS restores the symlink at each boot. */
  private isInNixStore(path: string): boolean {
    for (let at = path; at !== '/'; at = posix.dirname(at)) {
      const target = this.tree.readLink(at);
      if (target && /^\/(?:etc\/static|nix\/store)\//.test(posix.resolve(posix.dirname(at), target)))
        return true;
    }
    return false;
  }

  /** A symlink counts by its target, which may exist only while the container runs. */
  private contentOf(path: string): string {
    return this.tree.readLink(path) ?? this.tree.readStart(path, maxComparedBytes)?.toString() ?? '';
  }

  private contentDigest(path: string): string {
    return digestOf(generatedPart(this.contentOf(path)));
  }

  private isTooLarge(path: string): boolean {
    return this.tree.readStart(path, maxComparedBytes)?.length === maxComparedBytes;
  }

  /** Returns true if the generated part of the file differs from what the setup wrote. */
  private isChanged(path: string): boolean {
    const written = this.record.get(path);
    return written !== undefined && written.content !== this.contentDigest(path);
  }

  /** Runs `change`, and saves the former content of the file if that removed a line that the owner may have written. */
  private keepingChanges(path: string, change: () => void): void {
    const isTracked = this.record.has(path) && this.tree.kind(path, false) === 'file';
    const text = isTracked ? this.contentOf(path) : '';
    const hasSection = section(text) !== undefined;
    const ownText = this.isChanged(path) ? text : hasSection ? outsideSection(text) : '';
    change();
    const remaining = new Set(this.contentOf(path).split('\n'));
    if (ownText.split('\n').every((line) => line.trim() === '' || remaining.has(line))) return;
    // Network managers and systemd do not read hidden files.
    const copy = hiddenSibling(path, '', '.changed');
    this.tree.write(copy, text, { mode: 0o600 });
    this.log(
      msg`[lxc.fileReplaced] '${path}' follows the changed configuration. The version that was edited in the container is saved as '${copy}'`,
    );
  }
}
