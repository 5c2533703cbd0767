/** Creates pipes with pipe2(2). The pipes of `spawn` are sockets, which a program cannot open as /dev/stdout. */
import { nativeLibrary } from './ffi.ts';

/** O_CLOEXEC */
const closeOnExec = 0o2000000;

const pipe2 = nativeLibrary('libc.so.6', (library) => library.func('int pipe2(void *ends, int flags)'));

export interface Pipe {
  readonly readEnd: number;
  readonly writeEnd: number;
}

/** Resolves with a synchronous function, so that a caller can hand the descriptors on before anything else runs. */
export async function pipeFactory(): Promise<() => Pipe> {
  const create = await pipe2();
  return () => {
    const ends = new Int32Array(2);
    if (create(ends, closeOnExec) !== 0) throw new Error('a pipe cannot be created: too many open files');
    const [readEnd = -1, writeEnd = -1] = ends;
    return { readEnd, writeEnd };
  };
}

/** F_SETPIPE_SZ */
const setPipeSize = 1031;

const fcntl = nativeLibrary('libc.so.6', (library) => library.func('int fcntl(int file, int command, ...)'));

/** Resolves with a function that sets the buffer size of a pipe or FIFO. If the kernel refuses, the size stays at 64 KiB. */
export async function pipeResizer(): Promise<(file: number, bytes: number) => void> {
  const control = await fcntl();
  return (file, bytes) => void control(file, setPipeSize, 'int', bytes);
}
