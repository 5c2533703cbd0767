/** Decides what happens to a node's own Ceph cluster when the node joins a cluster of nodes. */
import { msg, type Text } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { parseStorageConfig } from '../../storage/core/config/storage-config.ts';
import { recordedIds, recordedNode } from '../daemons/inventory.ts';
import { cephDocuments, fsidOf, hasMonitors, isCephManaged, readCephConf } from './documents.ts';
import { readLocalCopy } from './local-files.ts';

interface JoinParts {
  readonly node: string;
  readonly own: Pick<ConfigStore, 'get'>;
  readonly cluster: Pick<ConfigStore, 'get'>;
}

/** A node without a monitor has only inherited the documents, for example from a cluster that it has left. */
export function bringsCeph({ node, own, cluster }: JoinParts): boolean {
  const conf = readCephConf(own);
  if (!conf || !isCephManaged(own) || readCephConf(cluster)) return false;
  return recordedIds(conf, 'mon').some((id) => recordedNode(conf, { type: 'mon', id }) === node);
}

/** Returns ceph.conf for the checks of an applicant. It has only the fsid, because other options can hold keys. */
export function cephPreview(store: Pick<ConfigStore, 'get'>): { path: string; text: string }[] {
  const conf = readCephConf(store);
  return conf ? [{ path: cephDocuments.conf, text: `[global]\nfsid = ${fsidOf(conf) ?? ''}\n` }] : [];
}

/** Returns the storages that find their Ceph through this node's copy of ceph.conf, if the join would replace it. */
function redirectedStorages({ own, cluster }: JoinParts): string[] {
  const theirs = readCephConf(cluster);
  const copy = theirs && readLocalCopy();
  if (!theirs || !copy || fsidOf(copy) === fsidOf(theirs)) return [];
  return parseStorageConfig(own.get(catalog.storages.path())?.text ?? '')
    .storages.filter(({ type, properties }) => ['rbd', 'cephfs'].includes(type) && !properties.monhost)
    .map(({ storage }) => storage);
}

export function cephJoinBlockers(parts: JoinParts): Text[] {
  const [own, theirs] = [readCephConf(parts.own), readCephConf(parts.cluster)];
  if (own && theirs && isCephManaged(parts.own) && hasMonitors(own) && fsidOf(own) !== fsidOf(theirs))
    return [
      msg`[ceph.joinOtherCluster] This node and the cluster each have their own Ceph, and the two cannot be merged. Move the data to another storage and run 'pveceph purge' on this node first`,
    ];
  const storages = redirectedStorages(parts);
  if (storages.length === 0) return [];
  return [
    msg`[ceph.joinFormerStorages] These storages use the Ceph of this node's former cluster, and would point to another Ceph after the join: ${storages.join(', ')}. Move their data to another storage and remove them first`,
  ];
}
