/** Paths of the firewall documents, and the datacenter document with its implicit alias. */

import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { addEntry, entries, type FirewallDocument, formatDocument, parseDocument } from './document.ts';

export const clusterFirewall = catalog.clusterFirewall.path();
export const guestFirewall = (vmid: number): string => catalog.guestFirewall.path(vmid);
export const nodeFirewall = (node: string): string => catalog.nodeFirewall.path(node);

export function readDocument(store: Pick<ConfigStore, 'get'>, path: string): FirewallDocument {
  return parseDocument(store.get(path)?.text ?? '');
}

/** Alias for the node's local network. The datacenter config can override it. */
export const localNetworkAlias = 'local_network';

/**
 * Returns a copy of the document with the implicit `local_network` alias added. The copy must never be
 * stored.
 */
export function withLocalNetwork(
  original: FirewallDocument,
  localNetworks: readonly string[],
): FirewallDocument {
  const document = parseDocument(formatDocument(original));
  const [cidr] = localNetworks;
  const given = entries(document, 'aliases').some(({ name }) => name.toLowerCase() === localNetworkAlias);
  if (cidr !== undefined && !given) addEntry(document, 'aliases', { name: localNetworkAlias, cidr });
  return document;
}
