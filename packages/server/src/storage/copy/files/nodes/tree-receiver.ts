/**
 * The receiving side of a tree transfer. Each connection carries one command: a run of rsync, or one of the requests in
 * `ReceiverResponses`.
 */
import type { Duplex } from 'node:stream';
import { messageOf } from '@ryokan/api/errors.ts';
import { CopyError } from '../copy-error.ts';
import { readCommand, receiveTree } from '../transports.ts';
import { flushTree, sandboxOf, type TreePlace } from '../tree-place.ts';
import { summarizeTree, type TreeSummary } from './tree-changes.ts';
import { findLargeFiles, type LargeFile, removeFiles } from './tree-files.ts';

export interface ReceiverResponses {
  'large-files': LargeFile[];
  summary: TreeSummary;
  /** The argument is a JSON array of paths. */
  remove: true;
  /** The error output of the previous command. */
  'last-error': string;
}

const maxErrorLength = 64 * 1024;

export class TreeReceiver {
  private queue: Promise<void> = Promise.resolve();
  private lastError = '';

  constructor(
    private readonly placeOf: (key: string) => TreePlace,
    private readonly signal: AbortSignal,
    private readonly onError: (error: unknown) => void,
  ) {}

  /** Commands run in order, because the rsync of a failed pass can outlive its sender. */
  readonly accept = (connection: Duplex): void => {
    connection.on('error', () => {});
    this.queue = this.queue
      .then(() => this.serve(connection))
      .catch((error: unknown) => {
        this.lastError = messageOf(error);
        this.onError(error);
      })
      .finally(() => connection.end().resume());
  };

  /** Resolves once all accepted commands have ended. */
  drain(): Promise<void> {
    return this.queue;
  }

  private async serve(connection: Duplex): Promise<void> {
    const { signal } = this;
    const [key = '', command, ...args] = await readCommand(connection);
    const respond = (response: ReceiverResponses[keyof ReceiverResponses]) =>
      void connection.write(JSON.stringify(response));
    if (command === 'last-error') return respond(this.lastError);
    const place = this.placeOf(key);
    if (command === 'large-files') return respond(await findLargeFiles(place, signal));
    if (command === 'summary') return respond(await summarizeTree(place, signal));
    if (command === 'remove') {
      await removeFiles(place, JSON.parse(args[0] ?? '') as string[], signal);
      // The quotas of btrfs and ZFS count a removed file until the next commit.
      await flushTree(place);
      return respond(true);
    }
    if (command !== 'rsync' || args[0] !== '--server')
      throw new Error('unexpected command of the other node');
    this.lastError = '';
    await receiveTree(connection, sandboxOf(place), args, signal).catch((error: unknown) => {
      if (!(error instanceof CopyError)) throw error;
      this.lastError = error.output.slice(0, maxErrorLength);
    });
  }
}
