/** Keeps a new pool, user, group or token from getting the removed guests of an earlier one with the same name. */
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { StoreView, Transaction } from '../../../config-store/hooks/transaction-hooks.ts';

const usersPath = catalog.users.path();

/** Returns names such as `pool:web` and `user:ann@pve`. */
const namesIn = (store: StoreView): string[] =>
  store.get(usersPath)?.text.match(/^(?:pool|user|group|token):[^:\n]+/gm) ?? [];

export function forgetFormerOwners(transaction: Transaction): void {
  const { writes, before, after } = transaction;
  if (!writes.some(({ path }) => path === usersPath)) return;
  const remaining = new Set(namesIn(after));
  const removed = new Set(namesIn(before).filter((name) => !remaining.has(name)));
  if (removed.size === 0) return;
  // A full trash has hundreds of entries, and few of them name a removed owner.
  const quoted = [...removed].map((name) => JSON.stringify(name.slice(name.indexOf(':') + 1)));
  const written = new Set(writes.map(({ path }) => path));
  for (const { path, text } of catalog.trashEntry.list(before)) {
    if (!written.has(path) && !quoted.some((name) => text.includes(name))) continue;
    const entry = catalog.trashEntry.inspect(after.get(path)?.text ?? '').value;
    if (!entry?.links) continue;
    const pool = removed.has(`pool:${entry.links.pool}`) ? undefined : entry.links.pool;
    const acl = entry.links.acl.filter(({ type, ugid }) => !removed.has(`${type}:${ugid}`));
    if (pool === entry.links.pool && acl.length === entry.links.acl.length) continue;
    transaction.dependOn(path);
    transaction.write(path, catalog.trashEntry.format({ ...entry, links: { ...entry.links, pool, acl } }));
  }
}
