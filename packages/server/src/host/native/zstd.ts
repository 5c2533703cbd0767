/**
 * Small pieces of data packed by zstd in this process, on the threads of libuv. Streams go through the program. The library is that of
 * the system, which dpkg itself needs. It can write into memory that is used again (util/buffer-pool.ts): new memory costs as much
 * time as unpacking, because the kernel clears each page.
 */

import { type NativeFunction, nativeLibrary, onThread } from './ffi.ts';

/** Calls the library on a thread. Gives the bytes that it has written, or the negative number of an error. */
type Work = (target: Buffer, room: number, source: Buffer, ...level: number[]) => Promise<number>;

interface Zstd {
  readonly pack: Work;
  readonly unpack: Work;
  /** Bytes of the content as the frame states them; negative when it does not, or is none. */
  contentSize(frame: Buffer): number;
}

const level = 1;
/** ZSTD_CONTENTSIZE_ERROR and ZSTD_error_dstSize_tooSmall */
const noFrame = -2;
const tooSmall = -70;
/** Bytes. Where a frame does not state its size, room for this much is tried first; no blob of a datastore has more than the other. */
const usualSize = 4 * 1024 ** 2;
const largestSize = 128 * 1024 ** 2;

const zstd = nativeLibrary('libzstd.so.1', (library): Zstd => {
  const places = 'void *context, void *target, size_t room, void *source, size_t length';
  const contentSize = library.func('int64_t ZSTD_getFrameContentSize(void *frame, size_t length)');
  return {
    pack: onThreads(
      library.func('void *ZSTD_createCCtx()'),
      library.func(`int64_t ZSTD_compressCCtx(${places}, int level)`),
    ),
    unpack: onThreads(
      library.func('void *ZSTD_createDCtx()'),
      library.func(`int64_t ZSTD_decompressDCtx(${places})`),
    ),
    contentSize: (frame) => Number(contentSize(frame, frame.length)),
  };
});

function onThreads(newContext: () => unknown, work: NativeFunction): Work {
  const free: unknown[] = [];
  return async (target, room, source, ...levels) => {
    const context = free.pop() ?? newContext();
    const result = await onThread(work, context, target, room, source, source.length, ...levels);
    free.push(context);
    return Number(result);
  };
}

/** Undefined when it does not get shorter. `memory`: for the result, where there is enough of it. */
export async function compress(data: Buffer, memory?: Buffer): Promise<Buffer | undefined> {
  const { pack } = await zstd();
  const room = data.length - 1;
  if (room <= 0) return undefined;
  const target = roomIn(memory, room);
  const length = await pack(target, room, data, level);
  if (length >= 0) return target.subarray(0, length);
  if (length === tooSmall) return undefined;
  throw new Error(`zstd could not pack the data: error ${-length}`);
}

/** Rejects for what is no zstd frame, or is damaged. */
export async function decompress(data: Buffer, memory?: Buffer): Promise<Buffer> {
  const { unpack, contentSize } = await zstd();
  const stated = contentSize(data);
  if (stated === noFrame) throw new Error('the data is damaged: it is no zstd frame');
  for (let room = stated < 0 ? usualSize : stated; room <= largestSize; room *= 2) {
    const target = roomIn(memory, room);
    const length = await unpack(target, room, data);
    if (length >= 0) return target.subarray(0, length);
    if (length !== tooSmall || stated >= 0) throw new Error(`the data is damaged: zstd error ${-length}`);
  }
  throw new Error('the data is damaged: it would be too large');
}

const roomIn = (memory: Buffer | undefined, room: number): Buffer =>
  memory && memory.length >= room ? memory : Buffer.allocUnsafeSlow(room);
