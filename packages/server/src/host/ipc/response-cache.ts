/**
 * Avoids resending large response bodies that many calls share, such as a list of 10,000 guests, from daemon
 * to gateway. The sender names each body and the receiver caches the latest body per name. If the body is
 * unchanged, the sender transmits only its name.
 *
 * Both ends see frames in the same order, so the sender knows what the receiver has cached. The set of names
 * is small and fixed, which bounds the cache size.
 */

/** Minimum body size for caching. Smaller bodies are not worth it. */
const minCachedBytes = 4096;

/**
 * Cache reference in a frame's head. If `repeat` is true, the frame has no body and the receiver uses the one
 * cached under `name`.
 */
export interface CachedBodyRef {
  readonly name: string;
  readonly repeat: boolean;
}

/** Tracks which bodies the receiver of a connection has cached. */
export class SentBodyCache {
  private readonly sent = new Map<string, Buffer>();

  /**
   * Returns the cache reference for the frame that carries `body`, or undefined if the body is not cacheable.
   */
  mark(name: string | undefined, body: Buffer): CachedBodyRef | undefined {
    if (name === undefined || body.length < minCachedBytes) return undefined;
    const repeat = this.sent.get(name) === body;
    if (!repeat) this.sent.set(name, body);
    return { name, repeat };
  }
}

/** Caches the bodies received on a connection. */
export class ReceivedBodyCache {
  private readonly kept = new Map<string, Buffer>();

  /**
   * Returns the body of a frame with this cache reference. Repeated bodies return the same Buffer instance.
   */
  resolve({ name, repeat }: CachedBodyRef, body: Buffer): Buffer {
    if (!repeat) {
      this.kept.set(name, body);
      return body;
    }
    const kept = this.kept.get(name);
    if (!kept) throw new Error(`the body '${name}' never came`);
    return kept;
  }
}
