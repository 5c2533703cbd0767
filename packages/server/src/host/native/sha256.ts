/**
 * Computes SHA-256 of multi-megabyte buffers on the libuv thread pool, calling the libcrypto in Node.js. Both
 * built-in alternatives are slower. Hashing on the main thread leaves the pool idle. Web Crypto first copies
 * the data, which costs more than hashing it.
 */
import { compute } from './compute.ts';
import { builtIntoNode, callOnThreadPool, type NativeFunction, nativeLibrary } from './ffi.ts';

const digestSize = 32;

const library = nativeLibrary(builtIntoNode, (crypto) => {
  const algorithm = crypto.func('void *EVP_sha256()')();
  const begin = crypto.func('int EVP_DigestInit_ex(void *context, void *algorithm, void *engine)');
  const end = crypto.func('int EVP_DigestFinal_ex(void *context, void *digest, void *length)');
  return {
    newContext: crypto.func('void *EVP_MD_CTX_new()') as () => unknown,
    begin: (context: unknown) => assertSuccess(begin(context, algorithm, null)),
    update: crypto.func('int EVP_DigestUpdate(void *context, void *data, size_t length)') as NativeFunction,
    end: (context: unknown, digest: Buffer) => assertSuccess(end(context, digest, null)),
  };
});

function assertSuccess(result: unknown): void {
  if (result !== 1) throw new Error('libcrypto could not calculate a checksum');
}

const free: unknown[] = [];

async function hash(data: Buffer, suffix?: Buffer): Promise<Buffer> {
  const { newContext, begin, update, end } = await library();
  const context = free.pop() ?? newContext();
  begin(context);
  assertSuccess(await callOnThreadPool(update, context, data, data.length));
  if (suffix) assertSuccess(update(context, suffix, suffix.length));
  const digest = Buffer.alloc(digestSize);
  end(context, digest);
  free.push(context);
  return digest;
}

/** Hashes `data`, followed by an optional short `suffix`. */
export const sha256OnThread = (data: Buffer, suffix?: Buffer): Promise<Buffer> =>
  compute(() => hash(data, suffix));
