/** Gives a stopped, standalone node another name. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { readMembers } from '../cluster/members-document.ts';
import { backUp } from '../config-store/backups.ts';
import { catalog, type DocumentName, identifyDocument } from '../config-store/catalog/catalog.ts';
import { openSqliteStore } from '../config-store/sqlite/store.ts';
import type { ConfigStore, Write } from '../config-store/store.ts';
import { readTextIfPresent, writeFileAtomic } from '../host/files.ts';
import type { DataPaths } from '../host/paths.ts';
import { listDefinitions } from '../storage/core/config/definitions.ts';
import { backendId } from '../storage/core/config/storage-config.ts';
import { NodeDb } from '../tasks/node-db.ts';

/** `renamingTo` in node.json keeps the node from starting until a repeated call has completed the rename. */
export async function renameNode(paths: DataPaths, from: string, to: string): Promise<void> {
  const { renamingTo, ...settings } = JSON.parse(readTextIfPresent(paths.nodeJson) ?? '{}') as Record<
    string,
    unknown
  >;
  if (from === to && renamingTo === undefined) return;
  const save = (change: object) =>
    writeFileAtomic(paths.nodeJson, `${JSON.stringify({ ...settings, ...change }, null, 2)}\n`, {
      mode: 0o644,
    });
  const store = openSqliteStore(paths.configDb);
  try {
    if (renamingTo !== to) {
      const reason = renamingTo
        ? `first complete 'ryokan rename-node ${String(renamingTo)}'`
        : obstacle(store, paths, to);
      if (reason) throw new RyokanError('state', `node '${from}' was not renamed: ${reason}`);
      await save({ renamingTo: to });
    }
    await store.commit([], renameWrites(store, paths, from, to), { author: 'rename-node' });
    // `restore-config` picks the newest backup, and the earlier ones have the old name.
    await backUp(paths, 'daily');
    await save({ node: to });
  } finally {
    await store.close();
  }
}

function obstacle(store: ConfigStore, paths: DataPaths, to: string): string | undefined {
  if (readMembers(store)) return "it is in a cluster. Start it and run 'pvecm leave' first";
  if (store.get(catalog.cephKeyring.path('client.admin')))
    return 'it manages Ceph, whose daemons are registered under its name';
  if (store.list(`nodes/${to}/`).length > 0)
    return `it has the configuration of another node named '${to}'. Choose another name`;
  const db = new NodeDb(paths.nodeDb);
  try {
    const isBusy = db.running().length > 0 || db.deferredTasks().length > 0;
    return isBusy ? 'it has unfinished tasks. Start it and wait until they have ended' : undefined;
  } finally {
    db.close();
  }
}

const nodeProperty = /^[ \t]+(?:nodes?|source|target)[ \t]+/.source;
const mapEntry = /^[ \t]+map[ \t]+(?:.*,)?node=/.source;

/** For each document that refers to nodes, a pattern for the text that precedes a name. */
const references: Readonly<Record<string, string>> = {
  'storage.cfg': /^[ \t]+nodes[ \t](?:.*[,; ])?/.source,
  'jobs.cfg': nodeProperty,
  'replication.cfg': nodeProperty,
  'vzdump.cron': ' --?node[ =]',
  'user.cfg': '^acl:[01]:/nodes/',
  'ha/rules.cfg': `${nodeProperty}(?:.*[,; ])?`,
  'ha/groups.cfg': `${nodeProperty}(?:.*[,; ])?`,
  'ha/manager_status': /"(?:master_node|node|maintenance_node)":\s*"|"node_(?:status|request)":\s*\{[^}]*"/
    .source,
  'mapping/pci.cfg': mapEntry,
  'mapping/usb.cfg': mapEntry,
  'mapping/directory.cfg': mapEntry,
  'sdn/zones.cfg': /^[ \t]+(?:nodes|exitnodes|exitnodes-primary)[ \t](?:.*[,; ])?/.source,
  'sdn/controllers.cfg': `${nodeProperty}(?:.*[,; ])?`,
  'sdn/fabrics.cfg': /_node:\s*[\w-]+_|[ ,]node=/.source,
  'sdn/.running-config':
    /"(?:nodes?|exitnodes|exitnodes-primary)":"(?:[^"]*,)?|"[\w-]{1,64}_(?=[\w-]{1,64}":\{"type":"\w+_node")|[",]node=/
      .source,
  'notifications.cfg': 'exact:hostname=(?:.*,)?',
};

/** Like `references`, for the documents that exist once per guest. */
const guestReferences: Partial<Record<DocumentName, string>> = {
  guestClaim: ' ',
  portForwards: /"node":\s*"/.source,
};

const endingInNode: readonly (DocumentName | undefined)[] = ['jobRuns', 'jobLastRunOnNode'];

export function renameWrites(store: ConfigStore, paths: DataPaths, from: string, to: string): Write[] {
  // Failed verifications and set-aside volumes are recorded under an ID that is derived from the node's name.
  const backends = new Map(
    listDefinitions({ store, paths }).definitions.map((config) => [
      backendId(config, from),
      backendId(config, to),
    ]),
  );
  const rename = (text: string, before: string | undefined) =>
    (before === undefined
      ? text
      : text.replace(new RegExp(`(?<=${before})${from}(?![\\w.-])`, 'gm'), to)
    ).replace(/\b[0-9a-f]{32}\b/g, (id) => backends.get(id) ?? id);
  return store.list('').flatMap((doc): Write[] => {
    const { name } = identifyDocument(doc.path);
    const path = rename(doc.path, endingInNode.includes(name) ? '^[^/]+/[^/]+/' : '^nodes/');
    const text = rename(doc.text, references[doc.path] ?? (name && guestReferences[name]));
    if (path !== doc.path)
      return [
        { path: doc.path, text: null },
        { path, text },
      ];
    return text === doc.text ? [] : [{ path, text }];
  });
}
