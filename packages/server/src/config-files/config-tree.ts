/**
 * Presents the config as a file tree like /etc/pve in Proxmox VE. The tree has the documents under their
 * paths, symlinks to this node's guests, and the owner of each VMID in `.vmlist`. Each change is one
 * transaction. When a guest is created, deleted or moved, that transaction also updates `vmlist/<vmid>`.
 */

import { dirname } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { readMembers } from '../cluster/members-document.ts';
import { documentKinds, identifyDocument } from '../config-store/catalog/catalog.ts';
import { confirmationWrites, isConfirmation } from '../config-store/documents/confirmed-files.ts';
import { type Condition, type ConfigStore, ConflictError, type Write } from '../config-store/store.ts';
import { claimPath, guestOwner, parseGuestPath } from '../guests/core/guest-store.ts';
import { type HostViews, noHostViews } from './host-views.ts';
import { ModificationTimes } from './modification-times.ts';
import { fencesOfMove, fencesOfNewConfig } from './moved-guests.ts';
import { assertSavable, hasReader } from './validate.ts';

export type Entry =
  | { readonly kind: 'file'; readonly text: string; readonly revision: number; readonly isFixed?: true }
  | { readonly kind: 'folder' }
  | { readonly kind: 'link'; readonly target: string };

/** Maximum file size in bytes, chosen to fit etcd's request limit. */
export const maxConfigFileBytes = 512 * 1024;
/** Read-only documents that describe the cluster itself. Only cluster operations may change them. */
const isReadOnly = (path: string): boolean => identifyDocument(path).kind?.file === 'read-only';

/** The folder of one node stands for those of all nodes. */
const forAnyNode = (path: string): string => path.replace(/^nodes\/[^/]+\//, 'nodes/*/');
const hiddenPrefixes = documentKinds.flatMap(({ file, template }) =>
  file === 'hidden' ? `${forAnyNode(template).replace(/\/?\{.*$/, '')}/` : [],
);
/** Guides and scripts for Proxmox VE copy files into these directories without creating them. */
const standardFolders = [
  ...['ceph', 'firewall', 'ha', 'mapping', 'notification-templates/default', 'sdn/firewall', 'virtual-guest'],
  ...['acme', 'ceph', 'lock', 'metricserver', 'realm', 'storage', 'zfs'].map((name) => `priv/${name}`),
];
const nodeFolders = ['lxc', 'openvz', 'priv', 'qemu-server'];
const author = 'config-files';
const refusals = '.refused';
const vmlist = '.vmlist';

/**
 * A config file that was deleted, or renamed within its directory. Editors, `install`, `tar` and `mv` from another file
 * system do that before they write the new content.
 */
interface DisplacedFile {
  readonly text: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** Revision of the document that `restoreDisplaced` created. */
  restoredRevision?: number;
}

/** A file that is created later than this after a rename or deletion does not come from the same save. */
const saveWindowMs = 60_000;

export class ConfigTree {
  /** User-created directories that contain no documents yet. */
  private readonly emptyFolders = new Set<string>();
  private lastRefusal = '';
  /** By the former path. */
  private readonly displaced = new Map<string, DisplacedFile>();
  private readonly times: ModificationTimes;

  constructor(
    private readonly store: ConfigStore,
    private readonly node: string,
    /** Returns an error if writes are currently impossible. */
    private readonly refusal: () => RyokanError | undefined,
    /** Default content by path, shown until a document is stored there. */
    private readonly defaults: Readonly<Record<string, string>> = {},
    private readonly views: HostViews = noHostViews,
    /** Called after each edit, also a refused one. */
    private readonly onEdit?: (path: string, isRefused: boolean) => Promise<void>,
  ) {
    this.times = new ModificationTimes(store);
  }

  /** `path` has no leading or trailing slash and is empty for the root. */
  entry(path: string): Entry | undefined {
    const link = this.links()[path];
    if (link !== undefined) return { kind: 'link', target: link };
    if (path === vmlist) return { kind: 'file', text: this.owners(), revision: 0, isFixed: true };
    if (path === refusals) return { kind: 'file', text: this.lastRefusal, revision: 0, isFixed: true };
    if (Object.hasOwn(this.views.generated, path))
      return { kind: 'file', text: this.views.generated[path]?.() ?? '', revision: 0, isFixed: true };
    if (isHidden(path)) return undefined;
    const doc = this.document(path);
    if (doc) return { kind: 'file', ...doc, ...(isReadOnly(path) ? { isFixed: true } : {}) };
    return this.isFolder(path) ? { kind: 'folder' } : undefined;
  }

  /** Returns the modification time of an entry in milliseconds since the epoch. */
  modified(path: string, entry: Entry): Promise<number> {
    return this.times.of(path, entry.kind === 'file' ? entry.revision : 0);
  }

  /** Calls `listener` when the modification time of a directory or a generated file changes. */
  onTouch(listener: (path: string) => void): void {
    this.times.onTouch = listener;
  }

  /** Returns whether the directory exists whatever documents are stored. */
  isPermanentFolder(path: string): boolean {
    return path === '' || this.standardFolders().some((folder) => `${folder}/`.startsWith(`${path}/`));
  }

  /** Returns the sorted names in a directory. */
  list(path: string): string[] {
    const prefix = path === '' ? '' : `${path}/`;
    const found = new Set<string>();
    const add = (entryPath: string) => {
      const name =
        entryPath.startsWith(prefix) && !isHidden(entryPath) && entryPath.slice(prefix.length).split('/')[0];
      if (name) found.add(name);
    };
    for (const doc of this.store.list(prefix)) add(doc.path);
    for (const entryPath of [...this.folders(), ...Object.keys({ ...this.links(), ...this.defaults })])
      add(entryPath);
    if (path === '') for (const name of this.generatedNames()) found.add(name);
    return [...found].sort();
  }

  /** Throws if the path cannot be changed, regardless of the new content. */
  assertWritable(path: string): void {
    const lost = this.refusal();
    if (lost) throw lost;
    if (
      this.entry(path)?.kind === 'link' ||
      isReadOnly(path) ||
      isHidden(path) ||
      this.generatedNames().includes(path)
    )
      throw new RyokanError('forbidden', `${path} is changed by the cluster itself`);
  }

  /** Writes a document that was read at `revision` (0 for a new document). Returns its new revision. */
  async write(path: string, text: string, revision: number): Promise<number> {
    const expected = revision || (this.recentlyDisplaced(path)?.restoredRevision ?? 0);
    try {
      return await this.change(path, async () => {
        await assertSavable(path, text, this.previousText(path));
        return this.planWrite(
          path,
          this.views.toDocument(path, text),
          this.store.get(path) ? expected : revision,
        );
      });
    } catch (error) {
      await this.restoreDisplaced(path);
      throw error;
    }
  }

  async remove(path: string): Promise<void> {
    const guest = parseGuestPath(path);
    const text = this.document(path)?.text;
    await this.change(path, () => ({
      conditions: [],
      writes: [{ path, text: null }, ...(guest ? [{ path: claimPath(guest.vmid), text: null }] : [])],
    }));
    this.keepFolderOf(path);
    if (text !== undefined && hasReader(path)) this.displaced.set(path, { text, time: Date.now() });
  }

  /** Stores an earlier content without validation, if the document is still at `revision`. Returns the new revision. */
  async revert(path: string, text: string, revision: number): Promise<number> {
    const { conditions, writes } = await this.planWrite(path, this.views.toDocument(path, text), revision);
    return this.store.commit(conditions, writes, { author, recordsFact: true });
  }

  /**
   * Implements `mv`. Moving a guest's config into another node's directory transfers the guest to that node.
   */
  async rename(from: string, to: string): Promise<void> {
    this.assertWritable(to);
    const text = this.document(from)?.text ?? '';
    try {
      await this.move(from, to);
    } catch (error) {
      await this.restoreDisplaced(to);
      throw error;
    }
    this.keepFolderOf(from);
    if (hasReader(from) && !hasReader(to) && dirname(from) === dirname(to))
      this.displaced.set(from, { text, time: Date.now() });
  }

  private async move(from: string, to: string): Promise<void> {
    this.assertWritable(from);
    await this.change(to, async () => {
      const doc = this.document(from);
      if (!doc) throw new RyokanError('not-found', `${from} does not exist`);
      const [old, next] = [parseGuestPath(from), parseGuestPath(to)];
      // A guest with an invalid value must still be able to leave a failed node.
      await assertSavable(to, doc.text, old && old.type === next?.type ? doc.text : this.previousText(to));
      const isGone = old && old.vmid !== next?.vmid;
      // An editor may rename a temporary file over a guest's config, but one guest's config must not replace
      // another's.
      const isNew = next && old?.vmid !== next.vmid && (old || !this.store.get(to));
      return {
        conditions: [
          { path: from, revision: doc.revision },
          { path: to, revision: this.store.get(to)?.revision ?? 0 },
          ...(isNew ? [this.claim(to)] : []),
        ],
        writes: [
          { path: from, text: null },
          { path: to, text: this.views.toDocument(to, doc.text) },
          ...(isGone ? [{ path: claimPath(old.vmid), text: null }] : []),
          // Saving a config does not change its owner, and must not begin a new HA epoch.
          ...(next && (old || isNew) ? [owner(to)] : []),
          ...(old ? fencesOfMove(this.store, { path: from, text: doc.text }, to) : []),
          ...(isNew && !old ? await fencesOfNewConfig(this.store, to) : []),
        ],
      };
    });
  }

  makeFolder(path: string): void {
    this.assertWritable(path);
    this.emptyFolders.add(path);
    this.times.touch(path);
    this.times.touchParent(path);
  }

  removeFolder(path: string): boolean {
    this.assertWritable(path);
    if (this.list(path).length > 0 || !this.emptyFolders.delete(path)) return false;
    this.keepFolderOf(path);
    this.times.touchParent(path);
    return true;
  }

  /** A directory must not vanish with its last file, or `rm -r` and editors that save by renaming fail. */
  private keepFolderOf(path: string): void {
    if (path.includes('/') && !this.isFolder(dirname(path))) this.emptyFolders.add(dirname(path));
  }

  private async planWrite(path: string, text: string, revision: number) {
    const isNewGuest = revision === 0 && parseGuestPath(path) !== undefined;
    return {
      conditions: [{ path, revision }, ...(isNewGuest ? [this.claim(path)] : [])],
      writes: [
        { path, text },
        ...(isNewGuest ? [owner(path), ...(await fencesOfNewConfig(this.store, path))] : []),
      ],
    };
  }

  private recentlyDisplaced(path: string): DisplacedFile | undefined {
    for (const [other, { time }] of this.displaced)
      if (Date.now() - time > saveWindowMs) this.displaced.delete(other);
    return this.displaced.get(path);
  }

  private previousText(path: string): string | undefined {
    return this.store.get(path)?.text ?? this.recentlyDisplaced(path)?.text;
  }

  /**
   * Puts the previous content back after its replacement was refused. `sed -i.bak` would otherwise leave only the
   * backup copy and `mv` nothing, so the guest would be gone. A backup copy is kept.
   */
  private async restoreDisplaced(path: string): Promise<void> {
    const displaced = this.recentlyDisplaced(path);
    if (!displaced || this.store.get(path)) return;
    try {
      displaced.restoredRevision = await this.revert(path, displaced.text, 0);
    } catch (error) {
      this.lastRefusal += `${path}: the previous content could not be restored: ${messageOf(error)}\n`;
    }
  }

  private document(path: string): { readonly text: string; readonly revision: number } | undefined {
    // A default that appeared at once would keep the program from creating the new file with O_EXCL.
    const text = this.recentlyDisplaced(path) ? undefined : this.defaults[path];
    const stored = this.store.get(path) ?? (text === undefined ? undefined : { text, revision: 0 });
    return stored && { ...stored, text: this.views.toFile(path, stored.text) };
  }

  private generatedNames(): string[] {
    return [vmlist, refusals, ...Object.keys(this.views.generated)];
  }

  private async change<
    Plan extends { readonly conditions: readonly Condition[]; readonly writes: readonly Write[] },
  >(path: string, plan: () => Plan | Promise<Plan>): Promise<number> {
    try {
      this.assertWritable(path);
      const { conditions, writes } = await plan();
      const revision = await this.store.commit(conditions, [...writes, ...confirmationWrites(writes)], {
        author,
      });
      await this.onEdit?.(path, false);
      return revision;
    } catch (cause) {
      const error =
        cause instanceof ConflictError
          ? new RyokanError('conflict', `${cause.path} was changed by somebody else in the meantime`, {
              cause,
            })
          : cause;
      this.lastRefusal = `${new Date().toISOString()} ${path}: ${messageOf(error)}\n`;
      this.times.touch(refusals);
      await this.onEdit?.(path, true);
      throw error;
    }
  }

  /**
   * Returns a transaction condition that requires the new guest's VMID to be unused in the whole cluster.
   * Throws if the VMID is already taken.
   */
  private claim(path: string): Condition {
    const vmid = parseGuestPath(path)?.vmid ?? 0;
    const owner = guestOwner(this.store, vmid);
    if (owner) throw new RyokanError('exists', `VMID ${vmid} is in use on node '${owner.node}'`);
    return { path: claimPath(vmid), revision: 0 };
  }

  private links(): Readonly<Record<string, string>> {
    const own = `nodes/${this.node}`;
    return { local: own, 'qemu-server': `${own}/qemu-server`, lxc: `${own}/lxc`, openvz: `${own}/openvz` };
  }

  /** Returns the directories that exist even without any documents. */
  private folders(): string[] {
    return [...this.standardFolders(), ...this.emptyFolders];
  }

  private standardFolders(): string[] {
    const nodes = Object.keys(readMembers(this.store)?.nodes ?? { [this.node]: {} });
    const ofNode = (node: string) => nodeFolders.map((name) => `nodes/${node}/${name}`);
    return [...standardFolders, ...nodes.flatMap(ofNode)];
  }

  private isFolder(path: string): boolean {
    if (path === '') return true;
    const prefix = `${path}/`;
    return (
      this.folders().some((folder) => folder === path || folder.startsWith(prefix)) ||
      this.store.list(prefix).length > 0
    );
  }

  /** Returns `.vmlist`. It is JSON in the layout of Proxmox VE, because scripts select guests with grep. */
  private owners(): string {
    const claims = this.store.list('vmlist/');
    const lines = claims.map(({ path, text, revision }) => {
      const [type, node] = text.trim().split(' ');
      return `"${path.slice('vmlist/'.length)}": { "node": "${node}", "type": "${type}", "version": ${revision} }`;
    });
    const version = Math.max(0, ...claims.map(({ revision }) => revision));
    return `{\n"version": ${version},\n"ids": {\n${lines.join(',\n')}}\n\n}\n`;
  }
}

/**
 * Returns true for internal documents, which are not shown. Guest ownership appears in `.vmlist` instead. The
 * other hidden documents are confirmations, or only used for coordination between cluster members.
 */
function isHidden(path: string): boolean {
  const prefix = `${forAnyNode(path)}/`;
  return isConfirmation(path) || hiddenPrefixes.some((hidden) => prefix.startsWith(hidden));
}

function owner(path: string): Write {
  const guest = parseGuestPath(path);
  return { path: claimPath(guest?.vmid ?? 0), text: `${guest?.type} ${guest?.node}\n` };
}
