/** Prevents a change to the node firewall from locking out the user who makes it. */

import { viewAfter } from '../../config-store/hooks/transaction-hooks.ts';
import type { Write } from '../../config-store/store.ts';
import type { FirewallDocument } from '../../network/firewall/document.ts';
import { clusterFirewall, nodeFirewall, readDocument } from '../../network/firewall/documents.ts';
import { assertNoLockout } from '../../network/firewall/lock-out.ts';
import { nodeFacts } from '../../network/firewall/node-facts.ts';
import { withSdnSets } from '../../network/sdn/ipam/ip-sets.ts';
import type { DaemonServices } from '../daemon-services.ts';

/**
 * Returns a validator for a modified version of the firewall config at `path`. The validator throws if
 * `remote` would no longer be able to reach the API.
 */
export async function reachabilityCheck(
  services: DaemonServices,
  path: string,
  remote: string,
): Promise<(changed: FirewallDocument, related?: readonly Write[]) => void> {
  const { store, settings } = services;
  const facts = await nodeFacts(services);
  const nodePath = nodeFirewall(settings.node);
  return (changed, related = []) => {
    const cluster = path === clusterFirewall ? changed : readDocument(store, clusterFirewall);
    const document = path === nodePath ? changed : readDocument(viewAfter(store, related), nodePath);
    assertNoLockout(withSdnSets(store, cluster), { ...facts, path: nodePath, document }, remote);
  };
}
