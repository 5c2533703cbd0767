/** Computes CRC-32 on the thread pool. The system's liblzma is always installed, because dpkg depends on it. */
import { crc32 } from 'node:zlib';
import { compute } from './compute.ts';
import { callOnThreadPool, nativeLibrary } from './ffi.ts';

/** Below this size, the checksum is cheaper than the switch to another thread. */
const minThreadBytes = 64 * 1024;

const checksum = nativeLibrary('liblzma.so.5', (library) =>
  library.func('uint32_t lzma_crc32(void *data, size_t length, uint32_t initial)'),
);

export async function crc32OnThread(data: Buffer): Promise<number> {
  if (data.length < minThreadBytes) return crc32(data);
  const work = await checksum();
  return Number(await compute(() => callOnThreadPool(work, data, data.length, 0)));
}
