/**
 * Copies QEMU's state stream between a socket and a volume. The task does the copying for two reasons: QEMU
 * may open only the VM's own disks, and QEMU cannot migrate to a file before version 8.2.
 */

import { chown, type FileHandle, open, rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Owner } from '../../../host/files.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { connectUnix } from '../qmp/json-socket.ts';
import { type StateCipher, stateCipherOf, stateHeaderBytes } from './cipher.ts';

/** Size of each read from the volume. */
const chunkBytes = 1024 * 1024;

/** Receives the state stream from one QEMU and writes it to a volume. */
export class StateReceiver {
  readonly #server: Server;
  readonly #done: Promise<void>;
  readonly #path: string;
  #bytes = 0;
  #socket: Socket | undefined;

  private constructor(
    server: Server,
    path: string,
    file: FileHandle,
    capacityBytes: number,
    cipher?: StateCipher,
  ) {
    this.#server = server;
    this.#path = path;
    this.#done = this.#receive(file, capacityBytes, cipher);
    // Avoid an unhandled rejection if QEMU fails before anything awaits `done`. Callers still receive the
    // error.
    this.#done.catch(() => {});
  }

  /** Listens on `socketPath` for QEMU, which runs as `user`. `capacityBytes` is the size of the volume. */
  static async open(
    socketPath: string,
    user: Owner,
    volumePath: string,
    capacityBytes: number,
    cipher?: StateCipher,
  ): Promise<StateReceiver> {
    await rm(socketPath, { force: true });
    const file = await open(volumePath, 'r+');
    const server = createServer();
    try {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject).listen(socketPath, resolve);
      });
      await chown(socketPath, user.uid, user.gid);
    } catch (error) {
      server.close();
      await file.close();
      throw error;
    }
    return new StateReceiver(server, socketPath, file, capacityBytes, cipher);
  }

  /** Number of bytes written so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Resolves when QEMU has closed the stream and all data is on disk. Rejects if a write fails. */
  get done(): Promise<void> {
    return this.#done;
  }

  /** Closes the receiver at any stage, which makes a save in progress fail. */
  async close(): Promise<void> {
    this.#server.close();
    this.#socket?.destroy();
    await this.#done.catch(() => {});
    await rm(this.#path, { force: true });
  }

  async #receive(file: FileHandle, capacityBytes: number, cipher?: StateCipher): Promise<void> {
    try {
      const socket = await this.#connection();
      const start = cipher?.header.length ?? 0;
      if (cipher) await file.write(cipher.header, 0, start, 0);
      for await (const chunk of socket as AsyncIterable<Buffer>) {
        if (start + this.#bytes + chunk.length > capacityBytes) throw tooLarge(capacityBytes);
        await file.write(cipher?.apply(chunk) ?? chunk, 0, chunk.length, start + this.#bytes);
        this.#bytes += chunk.length;
      }
      await file.datasync();
    } catch (error) {
      throw writeError(error);
    } finally {
      this.#socket?.destroy();
      await file.close();
    }
  }

  /** Accepts the first connection, which is QEMU's, and then stops listening. */
  #connection(): Promise<Socket> {
    return new Promise((resolve, reject) => {
      this.#server.once('connection', (socket) => {
        this.#socket = socket;
        this.#server.close();
        resolve(socket);
      });
      this.#server.once('close', () =>
        reject(new RyokanError('failed', msg`[qemu.saveStateAborted] saving the VM state was aborted`)),
      );
    });
  }
}

const tooLarge = (capacityBytes: number) =>
  new RyokanError(
    'no-space',
    msg`[qemu.stateTooLarge] the VM state is larger than its volume (${readableSize(capacityBytes)})`,
  );

function writeError(error: unknown): unknown {
  return (error as NodeJS.ErrnoException).code === 'ENOSPC'
    ? new RyokanError(
        'no-space',
        msg`[qemu.stateStorageFull] the storage for the VM state is full. Free up space, or set 'vmstatestorage' to another storage`,
        {
          cause: error,
        },
      )
    : error;
}

/**
 * Sends a saved state to a QEMU that listens on `socketPath`. Resolves when QEMU has read all the data it
 * needs.
 */
export async function sendState(
  services: Pick<GuestServices, 'storage'>,
  volumePath: string,
  socketPath: string,
  signal: AbortSignal,
): Promise<void> {
  const file = await open(volumePath, 'r');
  try {
    const { buffer: header } = await file.read(Buffer.alloc(stateHeaderBytes), 0, stateHeaderBytes, 0);
    const cipher = await stateCipherOf(services, header);
    const socket = await connectUnix(socketPath, { timeout: 10_000, waitForSocket: true, signal });
    try {
      await pump(file, socket, signal, cipher);
    } finally {
      socket.destroy();
    }
  } finally {
    await file.close();
  }
}

/**
 * Streams the volume to the socket. The volume is larger than the state, so QEMU closes the socket when it
 * reaches the end of the state.
 */
async function pump(
  file: FileHandle,
  socket: Socket,
  signal: AbortSignal,
  cipher?: StateCipher,
): Promise<void> {
  const start = cipher?.header.length ?? 0;
  let closed = false;
  const ended = new Promise<void>((resolve) => socket.once('close', () => resolve()));
  void ended.then(() => {
    closed = true;
  });
  socket.on('error', () => {});
  const buffers = [Buffer.allocUnsafe(chunkBytes), Buffer.allocUnsafe(chunkBytes)];
  for (let number = 0; !closed; number++) {
    signal.throwIfAborted();
    const buffer = buffers[number % 2] as Buffer;
    const { bytesRead } = await file.read(buffer, 0, chunkBytes, start + number * chunkBytes);
    if (bytesRead === 0) return;
    const data = buffer.subarray(0, bytesRead);
    const written = new Promise<void>((resolve) =>
      socket.write(cipher?.apply(data) ?? data, () => resolve()),
    );
    await Promise.race([written, ended]);
  }
}
