/**
 * Updates a tree on another node without needing spare space in its volume. rsync normally builds each changed file
 * next to the old one. Large files are therefore updated in place, and if the volume fills up anyway, the outdated files
 * are removed before they are sent. The target must be a new volume or have a snapshot to roll back to.
 */
import { addAbortSignal, type Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withTimeLimit } from '../../../../util/timeout.ts';
import { CopyError, isNoSpaceOutput } from '../copy-error.ts';
import type { SyncPass } from '../rsync-options.ts';
import { type SyncOptions, syncTree } from '../sync-tree.ts';
import { toNode } from '../transports.ts';
import { hasRecoveredFiles, sandboxOf, type TreePlace } from '../tree-place.ts';
import { findChanges } from './tree-changes.ts';
import { findLargeFiles, type LargeFile, nulTerminated } from './tree-files.ts';
import type { ReceiverResponses } from './tree-receiver.ts';

/**
 * The state of the receiver's copy. A time (seconds since the epoch) means that the copy has all changes up to then,
 * and 0 that it is empty. 'unrelated' means that file times cannot be compared, for example after a rollback.
 */
export type TreeBaseline = number | 'unrelated';

export interface SentTree extends TreePlace {
  /** Config key that identifies the tree on both nodes. */
  readonly key: string;
  /**
   * True if the container is running. Files that vanish or cannot be read are then left for the next pass.
   */
  readonly isInUse: boolean;
}

export interface SendOptions extends Pick<SyncOptions, 'rateLimit' | 'mustWait' | 'onProgress' | 'signal'> {
  /** True if the transfer of the baseline ended without errors, so that rsync need not visit the unchanged entries. */
  readonly isExactCopy?: boolean;
}

const errorRequestTimeoutMs = 30_000;
const maxPathsPerRequest = 10_000;

export class TreeSender {
  constructor(
    private readonly connect: (signal: AbortSignal) => Promise<Duplex>,
    private readonly tree: SentTree,
    private readonly options: SendOptions,
  ) {}

  /** Unless `since` is 0, also sends changed files with an equal size and mtime. */
  async update(since: TreeBaseline): Promise<void> {
    const { tree, options } = this;
    if (since !== 'unrelated' && since > 0) return this.sendChanges(since);
    const theirs = (await this.request('large-files')) ?? [];
    const own = await findLargeFiles(
      tree,
      options.signal,
      theirs.map(({ path }) => path),
    );
    await this.updateInPlace(own, theirs, since !== 0);
    await this.sendLast({ comparesContent: since === 'unrelated' });
  }

  private async sendChanges(since: number): Promise<void> {
    const { tree, options } = this;
    const requested = options.isExactCopy ? this.request('summary') : undefined;
    const { files, large, entries, directories, unlinked } = await findChanges(
      tree,
      since,
      requested,
      options.signal,
    );
    const summary = await requested;
    if (unlinked.length > 0 && !(await this.remove(unlinked)))
      throw (await this.receiverError(options.signal)) ?? new Error('the other node closed the connection');
    const theirs = summary?.large ?? (large.length > 0 ? await this.request('large-files') : undefined);
    const updated = await this.updateInPlace(large, theirs ?? [], true);
    for (const path of updated) files.delete(path);
    // rsync restores the times of an entry's parents, except for the root. Naming the root includes its contents.
    if (entries.some((path) => path.lastIndexOf('/') === 1)) directories.push('./');
    // One pass is enough unless it would also read files that are up to date.
    const comparesContent = summary !== undefined && updated.length === 0 && directories.length === 0;
    if (files.size > 0 && !comparesContent)
      await this.sendOrRemove({
        paths: nulTerminated([...files]),
        isExistingOnly: true,
        comparesContent: true,
      });
    const paths = [...entries, ...directories];
    if (!summary) await this.sendLast({});
    else if (paths.length > 0) await this.sendLast({ paths: nulTerminated(paths), comparesContent });
  }

  /** The last pass restores removed files, hard links and the times of directories. */
  private async sendLast(pass: SyncPass): Promise<void> {
    if ((await this.sendOrRemove(pass)) === 'removed') await this.send({ deletion: 'before' });
  }

  /**
   * Updates the files that are large on both nodes, and returns their paths. Only the target knows whether its file has
   * other hard links, whose content a write in place would change too.
   */
  private async updateInPlace(
    own: readonly LargeFile[],
    theirs: readonly LargeFile[],
    comparesContent: boolean,
  ): Promise<string[]> {
    const sizes = new Map(theirs.map(({ path, bytes }) => [path, bytes]));
    const paths = own.flatMap(({ path, bytes, allocatedBytes }) => {
      const before = sizes.get(path);
      // A write in place would fill a hole by which the file has grown.
      return before !== undefined && bytes - before <= allocatedBytes ? [path] : [];
    });
    if (paths.length > 0)
      await this.sendOrRemove({
        paths: nulTerminated(paths),
        isExistingOnly: true,
        comparesContent,
        inPlace: 'dense',
      });
    return paths;
  }

  /** Runs a pass. If the target fills up, removes the files there that the pass has yet to update. */
  private async sendOrRemove(pass: SyncPass): Promise<'sent' | 'removed'> {
    try {
      await this.send(pass);
      return 'sent';
    } catch (error) {
      if (!(error instanceof RyokanError) || error.code !== 'no-space') throw error;
      const outdated: string[] = [];
      await this.send({ ...pass, isDryRun: true }, ({ path, outcome, isFile, isNew }) => {
        if (isFile && !isNew && outcome === 'transferred') outdated.push(path);
      });
      if (!(await this.remove(outdated))) throw error;
      return 'removed';
    }
  }

  /** Empties `paths`. Returns false if the target has not removed them. */
  private async remove(paths: string[]): Promise<boolean> {
    do {
      if (!(await this.request('remove', [JSON.stringify(paths.splice(0, maxPathsPerRequest))])))
        return false;
    } while (paths.length > 0);
    return true;
  }

  /** After rsync has replaced a directory with a hard link, it fails to read that directory's default ACL. */
  private async send(pass: SyncPass, onEntry?: SyncOptions['onEntry']): Promise<void> {
    await this.sendOnce(pass, onEntry).catch((error: unknown) => {
      if (!messageOf(error).includes('ACL_TYPE_DEFAULT): Permission denied')) throw error;
      return this.sendOnce(pass, onEntry);
    });
  }

  private async sendOnce(pass: SyncPass, onEntry: SyncOptions['onEntry']): Promise<void> {
    const { tree, options } = this;
    const filters = pass.isExistingOnly || (await hasRecoveredFiles(tree)) ? [] : ['--exclude=/lost+found'];
    const showsProgress = !pass.isDryRun && (!pass.isExistingOnly || pass.inPlace);
    const syncOptions: SyncOptions = {
      ...options,
      skipsFiles: tree.isInUse ? 'any' : undefined,
      onProgress: showsProgress ? options.onProgress : undefined,
      onEntry,
    };
    const connection = await this.connect(options.signal);
    try {
      await syncTree(
        sandboxOf(tree),
        toNode(connection, tree.key),
        { ...pass, filters },
        syncOptions,
      ).finally(() => connection.destroy());
    } catch (cause) {
      options.signal.throwIfAborted();
      const error = cause instanceof CopyError ? cause.forVolume(tree.key) : cause;
      // When the receiving rsync exits, the sending one reports only a closed connection.
      const signal = withTimeLimit(options.signal, errorRequestTimeoutMs);
      throw (await this.receiverError(signal, error).catch(() => undefined)) ?? error;
    }
    // Another pass follows for a tree that is in use.
    const failure = tree.isInUse ? undefined : await this.receiverError(options.signal);
    if (failure) throw failure;
  }

  private async receiverError(signal: AbortSignal, cause?: unknown): Promise<RyokanError | undefined> {
    const output = await this.request('last-error', [], signal);
    // These lines also appear if the sender or the network has failed.
    const consequence = /^rsync error:|connection unexpectedly closed|Broken pipe|Connection reset/;
    const lines = (output ?? '').split('\n').filter((line) => line && !consequence.test(line));
    const reason = lines.find(isNoSpaceOutput) ?? lines[0];
    if (reason === undefined) return undefined;
    return new RyokanError(
      isNoSpaceOutput(reason) ? 'no-space' : 'failed',
      msg`[lxc.receiveFailed] the target node could not write '${this.tree.key}': ${reason.replaceAll('"/rootfs/', '"/')}`,
      { cause },
    );
  }

  /** Returns undefined if the request has failed on the target. */
  private async request<Name extends keyof ReceiverResponses>(
    name: Name,
    args: readonly string[] = [],
    signal = this.options.signal,
  ): Promise<ReceiverResponses[Name] | undefined> {
    const connection = addAbortSignal(signal, await this.connect(signal));
    try {
      connection.write(`${[this.tree.key, name, ...args].join('\n')}\n\n`);
      const response = await text(connection);
      return response === '' ? undefined : (JSON.parse(response) as ReceiverResponses[Name]);
    } catch (error) {
      signal.throwIfAborted();
      throw error;
    } finally {
      connection.destroy();
    }
  }
}
