/**
 * Compresses buffers of a few megabytes with zstd in-process, on the libuv thread pool.
 * The system's libzstd is always installed because dpkg depends on it.
 *
 * Output can go to a reused buffer (buffer-pool.ts). Fresh memory costs as much time as decompression,
 * because the kernel zeroes every page.
 */

import { compute } from './compute.ts';
import { callOnThreadPool, type NativeFunction, nativeLibrary } from './ffi.ts';

/** Calls libzstd on the thread pool. Resolves to the number of bytes written or a negative error code. */
type Work = (target: Buffer, capacity: number, source: Buffer, ...level: number[]) => Promise<number>;

interface Zstd {
  readonly pack: Work;
  readonly packWithChecksum: Work;
  readonly unpack: Work;
  /**
   * Returns the content size in bytes from the frame header. Negative if the size is unknown or the data is
   * not a zstd frame.
   */
  contentSize(frame: Buffer): number;
}

const level = 1;
/** ZSTD_c_compressionLevel and ZSTD_c_checksumFlag. */
const [levelParameter, checksumParameter] = [100, 201];
/** ZSTD_CONTENTSIZE_ERROR and ZSTD_error_dstSize_tooSmall. */
const noFrame = -2;
const tooSmall = -70;
/**
 * Initial and maximum output sizes. The initial size is tried first for frames that do not state their size.
 * No datastore blob exceeds the maximum.
 */
const initialOutputBytes = 4 * 1024 ** 2;
const maxOutputBytes = 128 * 1024 ** 2;

const zstd = nativeLibrary('libzstd.so.1', (library): Zstd => {
  const commonParameters = 'void *context, void *target, size_t room, void *source, size_t length';
  const contentSize = library.func('int64_t ZSTD_getFrameContentSize(void *frame, size_t length)');
  const newContext = library.func('void *ZSTD_createCCtx()');
  const setParameter = library.func('int64_t ZSTD_CCtx_setParameter(void *context, int name, int value)');
  const newChecksumContext = () => {
    const context: unknown = newContext();
    setParameter(context, levelParameter, level);
    setParameter(context, checksumParameter, 1);
    return context;
  };
  return {
    pack: onThreads(newContext, library.func(`int64_t ZSTD_compressCCtx(${commonParameters}, int level)`)),
    packWithChecksum: onThreads(
      newChecksumContext,
      library.func(`int64_t ZSTD_compress2(${commonParameters})`),
    ),
    unpack: onThreads(
      library.func('void *ZSTD_createDCtx()'),
      library.func(`int64_t ZSTD_decompressDCtx(${commonParameters})`),
    ),
    contentSize: (frame) => Number(contentSize(frame, frame.length)),
  };
});

function onThreads(newContext: () => unknown, work: NativeFunction): Work {
  const free: unknown[] = [];
  return async (target, capacity, source, ...levels) => {
    const context = free.pop() ?? newContext();
    const result = await callOnThreadPool(work, context, target, capacity, source, source.length, ...levels);
    free.push(context);
    return Number(result);
  };
}

/**
 * Compresses `data`, or returns undefined if that would not reduce its size. The result is written to
 * `memory` if it is large enough.
 */
export async function compress(data: Buffer, memory?: Buffer): Promise<Buffer | undefined> {
  const { pack } = await zstd();
  const capacity = data.length - 1;
  if (capacity <= 0) return undefined;
  const target = bufferFor(memory, capacity);
  const length = await compute(() => pack(target, capacity, data, level));
  if (length >= 0) return target.subarray(0, length);
  if (length === tooSmall) return undefined;
  throw new Error(`zstd could not pack the data: error ${-length}`);
}

/**
 * Compresses `data` into a frame with a checksum, as the zstd command does. The frame is written to `memory` if it is
 * large enough. The caller limits the number of concurrent calls.
 */
export async function compressFrame(data: Buffer, memory?: Buffer): Promise<Buffer> {
  // At least ZSTD_COMPRESSBOUND.
  const capacity = data.length + (data.length >> 8) + 1024;
  const target = bufferFor(memory, capacity);
  const length = await (await zstd()).packWithChecksum(target, capacity, data);
  if (length < 0) throw new Error(`zstd could not pack the data: error ${-length}`);
  return target.subarray(0, length);
}

/** Decompresses a zstd frame. Rejects if the data is corrupt or not a zstd frame. */
export async function decompress(data: Buffer, memory?: Buffer): Promise<Buffer> {
  const { unpack, contentSize } = await zstd();
  const stated = contentSize(data);
  if (stated === noFrame) throw new Error('the data is damaged: it is no zstd frame');
  for (let capacity = stated < 0 ? initialOutputBytes : stated; capacity <= maxOutputBytes; capacity *= 2) {
    const target = bufferFor(memory, capacity);
    const length = await compute(() => unpack(target, capacity, data));
    if (length >= 0) return target.subarray(0, length);
    if (length !== tooSmall || stated >= 0) throw new Error(`the data is damaged: zstd error ${-length}`);
  }
  throw new Error('the data is damaged: it would be too large');
}

const bufferFor = (memory: Buffer | undefined, capacity: number): Buffer =>
  memory && memory.length >= capacity ? memory : Buffer.allocUnsafeSlow(capacity);
