/**
 * Computes SHA-256 of multi-megabyte buffers on the libuv thread pool, using the system's libcrypto. Both
 * built-in alternatives are slower. Hashing on the main thread leaves the pool idle. Web Crypto first copies
 * the data, which costs more than hashing it.
 */
import { compute, computeThreads } from './compute.ts';
import { callOnThreadPool, type NativeFunction, nativeLibrary } from './ffi.ts';
import { instructionSets, laneCount, lanes, sha256InLanes } from './sha256-lanes.ts';

const digestSize = 32;

const library = nativeLibrary('libcrypto.so.3', (crypto) => {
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

async function hashOne(data: Buffer, suffix?: Buffer): Promise<Buffer> {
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

/** Only the chunks of disks are hashed in lanes, because they have a common length. */
const laneBytes = 4 * 1024 ** 2;
/** A pass over eight lanes takes about as long as hashing two buffers separately. */
const minBatchSize = 3;

interface Batch {
  readonly suffix: Buffer | undefined;
  readonly buffers: Buffer[];
  /** Queues the batch for a compute thread. Only the first call that gets a thread hashes. */
  schedule(priority: 'normal' | 'idle'): void;
  readonly digests: Promise<Buffer[]>;
}

/** The batch that still accepts buffers. */
let openBatch: Batch | undefined;

function newBatch(suffix: Buffer | undefined, instructionSet: number): Batch {
  const buffers: Buffer[] = [];
  let settle: ((digests: Promise<Buffer[]>) => void) | undefined;
  const digests = new Promise<Buffer[]>((resolve) => {
    settle = resolve;
  });
  const hashAll = async () => {
    if (buffers.length >= Math.min(minBatchSize, laneCount(instructionSet)))
      return sha256InLanes(buffers, suffix, instructionSet);
    const results: Buffer[] = [];
    for (const data of buffers) results.push(await hashOne(data, suffix));
    return results;
  };
  const start = async () => {
    if (!settle) return;
    if (openBatch?.buffers === buffers) openBatch = undefined;
    settle(hashAll());
    settle = undefined;
    // The callers receive the error.
    await digests.catch(() => {});
  };
  return { suffix, buffers, digests, schedule: (priority) => void compute(start, priority) };
}

async function fastestSet(): Promise<number> {
  const { instructionSet, hasShaExtensions } = await lanes();
  return hasShaExtensions ? instructionSets.sha : instructionSet;
}

/**
 * Hashes `data`, followed by an optional `suffix` of at most 55 bytes. Chunks wait to be hashed together only while all
 * compute threads have other work, so batching never leaves a core idle.
 */
export async function sha256OnThread(data: Buffer, suffix?: Buffer): Promise<Buffer> {
  const instructionSet = data.length === laneBytes ? await fastestSet() : instructionSets.none;
  if (instructionSet === instructionSets.none) return compute(() => hashOne(data, suffix));
  if (!openBatch || openBatch.suffix !== suffix) openBatch = newBatch(suffix, instructionSet);
  const batch = openBatch;
  const lane = batch.buffers.push(data) - 1;
  if (lane === 0) batch.schedule('idle');
  if (lane === laneCount(instructionSet) - 1) {
    openBatch = undefined;
    batch.schedule('normal');
  }
  return (await batch.digests)[lane] as Buffer;
}

/** Returns how many chunks a pipeline that hashes them needs in flight to keep the compute threads and its I/O busy. */
export async function chunksInFlight(): Promise<number> {
  const forIo = 4;
  const instructionSet = await fastestSet();
  const batchSize = instructionSet === instructionSets.none ? 0 : laneCount(instructionSet);
  return computeThreads + forIo + batchSize * Math.ceil(computeThreads / 8);
}
