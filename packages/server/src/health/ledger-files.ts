/**
 * Stores the ledgers. That of a node's own findings is a local file, so that a node without quorum still notifies.
 * That of the cluster is a document, and the node whose compare-and-set succeeds sends the notification.
 */
import { join } from 'node:path';
import { readMembers } from '../cluster/members-document.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { type ConfigStore, ConflictError } from '../config-store/store.ts';
import type { Ledger } from './ledger.ts';
import { MemoryBackedFile } from './memory-backed-file.ts';

export interface StoredLedger {
  readonly ledger: Ledger;
  /** Resolves to false if another node has changed the ledger since it was read. */
  save(next: Ledger): Promise<boolean>;
}

export type LedgerSource = () => StoredLedger;

const ledgerPath = catalog.healthLedger.path();
const parse = (text: string | undefined) => catalog.healthLedger.as<Ledger>().parse(text) ?? {};

export function localLedger(folder: string, name: string): LedgerSource {
  const file = new MemoryBackedFile(join(folder, name));
  return () => ({
    ledger: parse(file.read()),
    save: (next) => file.write(JSON.stringify(next)).then(() => true),
  });
}

/** A standalone node uses a file, which a restore of the configuration does not roll back. A new cluster adopts it. */
export function clusterLedger(store: ConfigStore, folder: string): LedgerSource {
  const standalone = localLedger(folder, 'cluster.json');
  return () => {
    if (!readMembers(store)) return standalone();
    const doc = store.get(ledgerPath);
    const adopted = doc ? undefined : standalone();
    return {
      ledger: adopted?.ledger ?? parse(doc?.text),
      async save(next) {
        const text = JSON.stringify(next);
        if (text === (doc?.text ?? JSON.stringify(adopted?.ledger))) return true;
        try {
          const unchanged = { path: ledgerPath, revision: doc?.revision ?? 0 };
          await store.commit([unchanged], [{ path: ledgerPath, text }], { author: 'health' });
          return true;
        } catch (error) {
          if (error instanceof ConflictError) return false;
          throw error;
        }
      },
    };
  };
}
