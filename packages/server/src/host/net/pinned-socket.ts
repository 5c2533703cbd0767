/** Opens TCP connections that the kernel confines to another network namespace, or to one device. */
import { once } from 'node:events';
import { closeSync, fstatSync, openSync } from 'node:fs';
import { isIPv6, Socket } from 'node:net';
import { nativeLibrary } from '../native/ffi.ts';

const [inet, inet6, streamCloseOnExec, newNet] = [2, 10, 0x80001, 0x40000000];
const [socketLevel, bindToDevice, markOption] = [1, 25, 36];

const libc = nativeLibrary('libc.so.6', (library) => ({
  socket: library.func('int socket(int, int, int)'),
  setns: library.func('int setns(int, int)'),
  setsockopt: library.func('int setsockopt(int, int, int, const void *, uint32_t)'),
}));

function checked(result: unknown, call: string): number {
  if (Number(result) < 0) throw new Error(`${call} failed`);
  return Number(result);
}

export interface Destination {
  readonly address: string;
  readonly port: number;
  /** Destroys the socket, also after it has connected. */
  readonly signal: AbortSignal;
  /** Fails an attempt that gets no answer with ETIMEDOUT. */
  readonly connectTimeoutMs?: number;
}

const familyOf = ({ address }: Destination) => (isIPv6(address) ? inet6 : inet);

async function connectDescriptor(
  fd: number,
  { address, port, signal, connectTimeoutMs = 0 }: Destination,
): Promise<Socket> {
  const socket = new Socket({ fd, signal }).on('error', () => {});
  socket.setTimeout(connectTimeoutMs, () =>
    socket.destroy(Object.assign(new Error('timeout'), { code: 'ETIMEDOUT' })),
  );
  await once(socket.connect(port, address), 'connect');
  return socket.setTimeout(0);
}

/**
 * Connects from within the network namespace that is open as `namespace`, as a process in it would. Returns undefined
 * if that is the node's own namespace.
 */
export async function connectInNamespace(namespace: number, to: Destination): Promise<Socket | undefined> {
  const { socket, setns } = await libc();
  to.signal.throwIfAborted();
  const own = openSync('/proc/thread-self/ns/net', 'r');
  let fd: unknown;
  try {
    if (fstatSync(own).ino === fstatSync(namespace).ino) return undefined;
    // Only this thread changes its namespace, and runs nothing else until it is back. A socket stays where it was made.
    checked(setns(namespace, newNet), 'setns');
    fd = socket(familyOf(to), streamCloseOnExec, 0);
    if (setns(own, newNet) !== 0) process.abort();
  } finally {
    closeSync(own);
  }
  return connectDescriptor(checked(fd, 'socket'), to);
}

/** Connects through `device` only, with packets that have the netfilter mark `mark`. */
export async function connectThroughDevice(device: string, mark: number, to: Destination): Promise<Socket> {
  const { socket, setsockopt } = await libc();
  to.signal.throwIfAborted();
  const fd = checked(socket(familyOf(to), streamCloseOnExec, 0), 'socket');
  try {
    checked(setsockopt(fd, socketLevel, bindToDevice, Buffer.from(device), device.length), 'SO_BINDTODEVICE');
    checked(setsockopt(fd, socketLevel, markOption, Uint32Array.of(mark), 4), 'SO_MARK');
  } catch (error) {
    closeSync(fd);
    throw error;
  }
  return connectDescriptor(fd, to);
}
