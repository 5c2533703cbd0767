/**
 * Reads from an NBD export on the thread pool, so that the data never passes through the main thread. Each concurrent
 * read has a connection of its own. packages/native-library/nbd-read.c exchanges the requests and replies.
 */
import type { Socket } from 'node:net';
import { callOnThreadPool, ownLibrary } from '../../../host/native/ffi.ts';
import { descriptorOf, socketCalls } from '../../../host/native/socket-descriptor.ts';
import { ConcurrencyLimit } from '../../../util/concurrency-limit.ts';
import { errorInChunk } from './errors.ts';

/** Each read occupies a thread of the pool while it waits for the server. */
const maxConnections = 8;
/** The error number, the length of the message and the longest message that the protocol allows. */
const maxErrorBytes = 6 + 4096;
/** `enum result` in nbd-read.c */
const [completed, disconnected, serverError] = [0, 1, 3];

const nbdRead = ownLibrary((library) =>
  library.func(
    'int nbd_read(int socket, uint64_t offset, void *target, size_t length, void *error, size_t errorCapacity)',
  ),
);

export class ThreadReader {
  private readonly limit = new ConcurrencyLimit(maxConnections, Number.POSITIVE_INFINITY);
  private readonly idle: Socket[] = [];
  /** Functions that end the reads in progress. */
  private readonly interrupts = new Set<() => void>();
  private isClosed = false;

  /** `connect` returns a paused socket that has negotiated the export with structured replies. */
  constructor(private readonly connect: () => Promise<Socket>) {}

  read(offset: number, target: Buffer): Promise<void> {
    return this.limit.run(async () => {
      const [read, calls] = [await nbdRead(), await socketCalls()];
      if (this.isClosed) throw closedError();
      const socket = this.idle.pop() ?? (await this.connect());
      const descriptor = descriptorOf(socket);
      if (descriptor === undefined) throw closedError();
      const interrupt = () => calls.interrupt(descriptor);
      this.interrupts.add(interrupt);
      let result: unknown;
      const error = Buffer.alloc(maxErrorBytes);
      try {
        if (this.isClosed) throw closedError();
        const args = [descriptor, offset, target, target.length, error, error.length];
        result = await callOnThreadPool(read, ...args);
      } finally {
        this.interrupts.delete(interrupt);
        if (result === completed && !this.isClosed) this.idle.push(socket);
        else socket.destroy();
      }
      if (result === serverError) throw errorInChunk(error);
      if (result === disconnected) throw closedError();
      if (result !== completed) throw new Error('the NBD server does not keep to the protocol');
    });
  }

  /** Fails the reads in progress. */
  close(): void {
    this.isClosed = true;
    for (const interrupt of this.interrupts) interrupt();
    for (const socket of this.idle.splice(0)) socket.destroy();
  }
}

const closedError = () => new Error('the NBD server has closed the connection');
