/** Every kind of document in the config store. */

import { boundedCache } from '../../util/bounded-cache.ts';
import type { ConfigStore, Doc } from '../store.ts';
import { accessDocuments } from './access.ts';
import { backupDocuments } from './backup.ts';
import { cephDocuments } from './ceph.ts';
import { classDocuments } from './classes.ts';
import { clusterDocuments } from './cluster.ts';
import { datacenterDocuments } from './datacenter.ts';
import type { DocumentKind, Policies } from './define.ts';
import { guestDocuments } from './guests.ts';
import { haDocuments } from './ha.ts';
import { quotaDocuments } from './quotas.ts';
import { sdnDocuments } from './sdn.ts';
import { siteDocuments } from './sites.ts';
import { standbyDocuments } from './standby.ts';
import { storageDocuments } from './storage.ts';
import { trashDocuments } from './trash.ts';

export const catalog = {
  ...accessDocuments,
  ...backupDocuments,
  ...cephDocuments,
  ...clusterDocuments,
  ...datacenterDocuments,
  ...guestDocuments,
  ...quotaDocuments,
  ...classDocuments,
  ...haDocuments,
  ...sdnDocuments,
  ...siteDocuments,
  ...standbyDocuments,
  ...storageDocuments,
  ...trashDocuments,
};

export type DocumentName = keyof typeof catalog;

/** The documents with a given policy. A table with these keys fails to compile if a document lacks its entry. */
export type NamesWith<Policy extends Partial<Policies>> = {
  [Name in DocumentName]: (typeof catalog)[Name] extends Policy ? Name : never;
}[DocumentName];

export const documentKinds: readonly DocumentKind[] = Object.values(catalog);
const names = Object.keys(catalog) as DocumentName[];

export interface Identified {
  /** Undefined for a file that a user or a later release has created. */
  readonly name?: DocumentName;
  readonly kind?: DocumentKind;
  /** The guest that owns the document. */
  readonly vmid?: number;
  /** The node whose folder contains the document. */
  readonly node: string | undefined;
}

/** A list of changes asks about each path several times, and a search tries most patterns of the catalog. */
const identified = boundedCache<string, Identified>(2000);

export function identifyDocument(path: string): Identified {
  const found = identified.get(path) ?? searchCatalog(path);
  identified.set(path, found);
  return found;
}

function searchCatalog(path: string): Identified {
  const node = /^nodes\/([^/]+)\//.exec(path)?.[1];
  for (const name of names) {
    const kind: DocumentKind = catalog[name];
    const values = path.startsWith(kind.prefix) && kind.match(path);
    if (values) return { name, kind, node, ...(kind.scope === 'guest' ? { vmid: Number(values.vmid) } : {}) };
  }
  return { node };
}

/** Returns the stored documents of the kinds that `selects` accepts. */
export const documentsWhere = (
  store: Pick<ConfigStore, 'list'>,
  selects: (kind: DocumentKind) => boolean,
): Doc[] => documentKinds.filter(selects).flatMap((kind) => kind.list(store));

/** Returns the path of every document that a guest on `node` can have. The claim of its VMID is the last. */
export const guestDocumentPaths = (node: string, vmid: number): string[] => [
  ...documentKinds
    .filter((kind) => kind.scope === 'guest' && kind !== catalog.guestClaim)
    .map((kind) => kind.fill({ node, vmid })),
  catalog.guestClaim.path(vmid),
];
