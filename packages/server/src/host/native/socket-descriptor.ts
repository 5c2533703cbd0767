/** Gives native code access to the sockets of Node.js. */
import type { Socket } from 'node:net';
import { nativeLibrary } from './ffi.ts';

/** F_DUPFD_CLOEXEC and F_SETFL */
const [duplicate, setFlags] = [1030, 4];
/** SHUT_RDWR */
const bothDirections = 2;

export const socketCalls = nativeLibrary('libc.so.6', (library) => {
  const fcntl = library.func('int fcntl(int file, int command, int value)');
  const shutdown = library.func('int shutdown(int socket, int how)');
  return {
    /** Wakes the threads that wait for the socket. Closing it would not, and they could then use another file's descriptor. */
    interrupt: (descriptor: number): void => void shutdown(descriptor, bothDirections),
    /** Destroys `socket`, and returns a blocking descriptor for its connection, or undefined if that was closed. */
    takeOver(socket: Socket): number | undefined {
      const descriptor = Number(fcntl(descriptorOf(socket) ?? -1, duplicate, 0));
      socket.destroy();
      if (descriptor < 0) return undefined;
      fcntl(descriptor, setFlags, 0);
      return descriptor;
    },
  };
});

/** Returns undefined for a closed socket. Node.js has no public API for this. */
export function descriptorOf(socket: Socket): number | undefined {
  const descriptor = (socket as { _handle?: { fd?: number } | null })._handle?.fd;
  return descriptor === undefined || descriptor < 0 ? undefined : descriptor;
}
