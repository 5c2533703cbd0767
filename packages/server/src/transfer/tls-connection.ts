/**
 * A TLS connection whose calls block a thread of the pool, so that its data never passes through the main thread.
 * packages/native-library/tls-transfer.c encrypts straight from and into the caller's buffer.
 */
import { closeSync } from 'node:fs';
import type { Socket } from 'node:net';
import { callOnThreadPool, type NativeFunction, ownLibrary } from '../host/native/ffi.ts';
import { socketCalls } from '../host/native/socket-descriptor.ts';
import { streamTruncatedError } from '../storage/copy/streams/format.ts';
import { cipherSuites } from './connection-settings.ts';

/** Long enough for a switch to reboot during the handshake. */
export const handshakeTimeoutMs = 90_000;

const tls = ownLibrary((library) => ({
  begin: library.func(
    'void *tls_begin(int socket, bool isServer, void *key, const char *suites)',
  ) as NativeFunction,
  send: library.func('bool tls_send(void *session, void *data, int length)') as NativeFunction,
  receive: library.func('bool tls_receive(void *session, void *data, int length)') as NativeFunction,
  end: library.func('void tls_end(void *session)'),
}));

/** Calls run one after the other. After a failure, all later calls fail too. */
export class TlsConnection {
  private last: Promise<void> = Promise.resolve();
  private session: unknown;
  private closing: Promise<void> | undefined;

  private constructor(
    private readonly descriptor: number,
    private readonly interrupt: () => void,
  ) {}

  /** Takes the socket from Node.js, which would close its descriptor while a thread still uses it. */
  static async from(socket: Socket): Promise<TlsConnection> {
    const { takeOver, interrupt } = await socketCalls();
    const descriptor = takeOver(socket.setNoDelay());
    if (descriptor === undefined) throw streamTruncatedError();
    return new TlsConnection(descriptor, () => interrupt(descriptor));
  }

  /** Rejects unless the peer has the same hex key. */
  handshake(role: 'client' | 'server', key: string): Promise<void> {
    return this.enqueue(async ({ begin }) => {
      const args = [this.descriptor, role === 'server', Buffer.from(key, 'hex'), cipherSuites()];
      const timer = setTimeout(this.interrupt, handshakeTimeoutMs);
      this.session = await callOnThreadPool(begin, ...args).finally(() => clearTimeout(timer));
      if (!this.session) throw new Error('the TLS handshake with the other node has failed');
    });
  }

  /** Sends or fills `data`. */
  transfer(call: 'send' | 'receive', data: Buffer): Promise<void> {
    return this.enqueue(async (calls) => {
      if (!this.session) throw streamTruncatedError();
      if (data.length > 0 && !(await callOnThreadPool(calls[call], this.session, data, data.length)))
        throw streamTruncatedError();
    });
  }

  /** Fails the calls in progress, and resolves when no thread uses their buffers. */
  close(): Promise<void> {
    this.closing ??= (async () => {
      this.interrupt();
      await this.last.catch(() => {});
      if (this.session) (await tls()).end(this.session);
      closeSync(this.descriptor);
    })();
    return this.closing;
  }

  private enqueue(call: (calls: Awaited<ReturnType<typeof tls>>) => Promise<void>): Promise<void> {
    this.last = this.last.then(async () => {
      const calls = await tls();
      if (this.closing) throw streamTruncatedError();
      await call(calls);
    });
    return this.last;
  }
}
