/** An in-memory etcd with the transactions that fencing uses, for the HA simulator and for tests. */
import {
  type Compare,
  decode,
  encode,
  type KeyValue,
  type RequestOperation,
  type TransactionRequest,
  type TransactionResponse,
  toNumber,
} from '../../config-store/etcd/wire.ts';
import { haPrefix } from './keys.ts';
import type { PeerLiveness } from './peer-liveness.ts';

export class MemoryEtcd {
  readonly data = new Map<string, KeyValue>();
  /** Watchers see each change immediately. */
  readonly watchers = new Set<Pick<PeerLiveness, 'see' | 'forget'>>();
  private revision = 0;
  /** The versions of each config document, oldest first. A deletion has no `stored`. */
  private readonly versions = new Map<string, { readonly revision: number; readonly stored?: KeyValue }[]>();

  transact({ compare, success, failure }: TransactionRequest): TransactionResponse {
    const succeeded = compare.every((condition) => this.holds(condition));
    this.revision++;
    const responses = (succeeded ? success : failure).map((operation) => this.execute(operation));
    return { header: { revision: `${this.revision}` }, succeeded, responses };
  }

  private holds({ key, target, result, mod_revision, create_revision }: Compare): boolean {
    const found = this.data.get(decode(key));
    const actual = toNumber(target === 'CREATE' ? found?.create_revision : found?.mod_revision);
    const expected = toNumber(target === 'CREATE' ? create_revision : mod_revision);
    return result === 'LESS' ? actual < expected : actual === expected;
  }

  private execute(operation: RequestOperation) {
    if ('request_range' in operation) {
      const { key, range_end, revision } = operation.request_range;
      const from = decode(key);
      if (revision !== undefined) {
        const past = this.versions.get(from)?.findLast((version) => version.revision <= toNumber(revision));
        return { response_range: { kvs: [past?.stored ?? []].flat() } };
      }
      if (range_end === undefined) return { response_range: { kvs: [this.data.get(from) ?? []].flat() } };
      const to = decode(range_end);
      const kvs: KeyValue[] = [];
      for (const [name, found] of this.data) if (name >= from && name < to) kvs.push(found);
      return { response_range: { kvs } };
    }
    if ('request_put' in operation) {
      const { key, value } = operation.request_put;
      const name = decode(key);
      const mod_revision = `${this.revision}`;
      const create_revision = this.data.get(name)?.create_revision ?? mod_revision;
      const stored = { key, value, create_revision, mod_revision };
      this.data.set(name, stored);
      this.recordVersion(name, stored);
      for (const watcher of this.watchers) watcher.see(stored);
      return {};
    }
    const { key } = operation.request_delete_range;
    this.data.delete(decode(key));
    this.recordVersion(decode(key));
    for (const watcher of this.watchers) watcher.forget(key);
    return {};
  }

  private recordVersion(name: string, stored?: KeyValue): void {
    if (name.startsWith(haPrefix)) return;
    this.versions.set(name, [...(this.versions.get(name) ?? []), { revision: this.revision, stored }]);
  }

  /** Drops all keys, as the new cluster of a config restore does. */
  clear(): void {
    for (const name of [...this.data.keys()]) this.execute({ request_delete_range: { key: encode(name) } });
    this.versions.clear();
  }
}
