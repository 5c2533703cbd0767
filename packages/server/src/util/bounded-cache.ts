import { LRUCache } from 'lru-cache';

/**
 * Returns a map that evicts its least recently used entry when it exceeds `maxEntries`. The option `max` of lru-cache
 * would allocate the memory for all entries in advance.
 */
export const boundedCache = <Key extends string | number, Value extends object>(maxEntries: number) =>
  new LRUCache<Key, Value>({ maxSize: maxEntries, sizeCalculation: () => 1 });
