/**
 * Records failed verifications in the config store, for datastores that cannot record them with the backup. A client
 * of Proxmox Backup Server cannot change the verification state of a backup. Also holds the suspect chunks of any datastore.
 */

import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { update } from '../../config-store/store.ts';
import { backendId } from '../core/config/storage-config.ts';
import type { StorageConfig } from '../core/driver.ts';
import type { SuspectRecords } from './integrity/suspect-chunks.ts';

/** Follows the name of a damaged backup that has been removed, so that a copy can take its name. */
const removedSuffix = ' removed';
/** Follows the name of a backup whose damaged chunks are recorded. */
const examinedSuffix = ' examined';
/** A prefix of the digest is enough, because a suspect chunk is read before it counts as damaged. */
const chunkLine = (digest: string) => `chunk ${digest.slice(0, 8)}`;
const isChunkLine = (line: string) => line.startsWith('chunk ');
/** Limits the size of the document. Above this number, every chunk is suspect. */
const maxChunks = 16_384;
const anyChunk = chunkLine('*');

/** The records of one storage, one per line. */
export class FailedVerifications implements SuspectRecords {
  private readonly path: string;

  constructor(
    private readonly context: { readonly store: ConfigStore; readonly node: string },
    config: StorageConfig,
  ) {
    this.path = catalog.failedVerifications.path(backendId(config, context.node));
  }

  names(): Set<string> {
    return new Set([...this.lines()].filter((line) => !line.includes(' ')));
  }

  /** Includes removed backups, because the remaining ones may still pass their missing chunks on. */
  sourcesOfDamage(): string[] {
    const removed = [...this.lines()].filter((line) => line.endsWith(removedSuffix));
    return [...this.names(), ...removed.map((line) => line.replace(removedSuffix, ''))];
  }

  async noteRemoval(name: string): Promise<void> {
    if (!this.names().has(name)) return;
    await this.set(name + removedSuffix, true);
    await this.set(name, false);
  }

  suspectChunks(): ((digest: string) => boolean) | undefined {
    const lines = this.lines();
    if (![...lines].some(isChunkLine)) return undefined;
    return (digest) => lines.has(anyChunk) || lines.has(chunkLine(digest));
  }

  /** Never makes every chunk suspect, because all later backups would then read them. */
  async noteSuspect(digest: string): Promise<void> {
    if (this.suspectChunks()?.(digest) || this.lines().size >= maxChunks) return;
    await this.change((lines) => lines.add(chunkLine(digest)));
  }

  isExamined(name: string): boolean {
    return this.lines().has(name + examinedSuffix);
  }

  /** Records the damaged chunks of a backup. They outlive it, because any other backup can share them. */
  noteChunks(name: string, digests: readonly string[]): Promise<void> {
    return this.change((lines) => {
      lines.add(name + examinedSuffix);
      for (const digest of digests) lines.add(chunkLine(digest));
      const chunks = [...lines].filter(isChunkLine);
      if (chunks.length <= maxChunks) return;
      for (const line of chunks) lines.delete(line);
      lines.add(anyChunk);
    });
  }

  async set(name: string, hasFailed: boolean): Promise<void> {
    if (this.lines().has(name) === hasFailed) return;
    await this.change((lines) => (hasFailed ? lines.add(name) : lines.delete(name)));
  }

  private lines(): Set<string> {
    return linesIn(this.context.store.get(this.path)?.text);
  }

  private async change(apply: (lines: Set<string>) => void): Promise<void> {
    const edit = (text: string | undefined) => {
      const lines = linesIn(text);
      apply(lines);
      return lines.size > 0 ? `${[...lines].join('\n')}\n` : null;
    };
    await update(this.context.store, this.path, edit, { author: this.context.node });
  }
}

const linesIn = (text = ''): Set<string> => new Set(text.split('\n').filter(Boolean));
