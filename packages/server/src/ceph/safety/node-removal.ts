/** Keeps a node in the cluster while Ceph depends on it, because its daemons could no longer be managed. */
import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../cluster/members-document.ts';
import type { CephServices } from '../ceph-services.ts';
import { cephQuery } from '../command.ts';
import type { CephConf } from '../config/ceph-conf.ts';
import { hasMonitors, isCephManaged, readCephConf } from '../config/documents.ts';
import { hasLostMonitors } from '../config/local-files.ts';
import { daemonName, localDaemons } from '../daemons/daemon.ts';
import { recordedIds, recordedNode } from '../daemons/inventory.ts';
import { hasManagedCeph } from './local-state.ts';

/** Returns why Ceph still needs the node, or undefined if it does not. */
export async function removalObjection(
  services: Pick<CephServices, 'store' | 'paths' | 'settings'>,
  node: string,
): Promise<AnyText | undefined> {
  const { store, settings } = services;
  const conf = readCephConf(store);
  const nodes = readMembers(store)?.nodes ?? {};
  // A witness runs no Ceph, and the last node keeps the whole configuration.
  if (!conf || !isCephManaged(store) || !nodes[node] || Object.keys(nodes).length < 2) return undefined;
  try {
    const local = () => (hasManagedCeph(services) ? localDaemons().map(daemonName) : []);
    const canAskCeph = hasMonitors(conf) || hasLostMonitors(conf);
    const found = node === settings.node ? local() : canAskCeph ? await daemonsKnownToCeph(node) : [];
    const names = [...new Set([...found, ...recordedDaemons(conf, node)])];
    if (names.length === 0) return undefined;
    return msg`[ceph.nodeHasDaemons] node '${node}' still has these Ceph daemons: ${names.join(', ')}. Destroy them first, which also works through another node if this one is lost`;
  } catch (error) {
    return msg`[ceph.nodeDaemonsUnknown] cannot check whether node '${node}' has Ceph daemons: ${textOf(error)}`;
  }
}

/** Ceph forgets a manager or metadata server that has stopped, but ceph.conf records its node. */
export const recordedDaemons = (conf: CephConf, node: string): string[] =>
  (['mon', 'mgr', 'mds'] as const)
    .flatMap((type) => recordedIds(conf, type).map((id) => ({ type, id })))
    .filter((daemon) => recordedNode(conf, daemon) === node)
    .map(daemonName);

async function daemonsKnownToCeph(node: string): Promise<string[]> {
  const [monitors, tree] = await Promise.all([
    cephQuery<{ name: string; hostname?: string }[]>(['mon', 'metadata']),
    cephQuery<{ nodes: { name: string; type: string; children?: number[] }[] }>(['osd', 'tree']),
  ]);
  const osds = tree.nodes.find(({ type, name }) => type === 'host' && name === node)?.children ?? [];
  return [
    ...monitors.flatMap(({ name, hostname }) => (name === node || hostname === node ? `mon.${name}` : [])),
    ...osds.map((id) => `osd.${id}`),
  ];
}
