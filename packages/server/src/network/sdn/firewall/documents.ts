/** The firewall documents of VNets. */
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { Transaction } from '../../../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { isEnabled } from '../../firewall/compile-chain.ts';
import { parseDocument } from '../../firewall/document.ts';
import { readPendingConfig, readRunningConfig } from '../config/documents.ts';
import { findById } from '../model.ts';
import type { FirewallVnet } from './compile.ts';

/** Returns the applied VNets whose firewall is enabled. A pending VNet could have the name of a node's interface. */
export const filteredVnets = (store: ConfigStore): FirewallVnet[] =>
  catalog.vnetFirewall.list(store).flatMap(({ path, text }) => {
    const document = parseDocument(text);
    if (!isEnabled(document)) return [];
    const { vnets, zones } = readRunningConfig(store);
    const vnet = findById(vnets, catalog.vnetFirewall.match(path)?.word);
    const zone = findById(zones, vnet?.zone);
    return vnet
      ? [{ name: vnet.id, path, document, hasDhcp: Boolean(zone?.dhcp), isInVrf: zone?.type === 'evpn' }]
      : [];
  });

/** A transaction hook that removes the rules with their VNet, so that a later VNet of that name does not inherit them. */
export function removeVnetFirewalls(transaction: Transaction): void {
  const { writes, before, after } = transaction;
  const runningPath = catalog.sdnRunning.path();
  if (!writes.some(({ path, text }) => path === runningPath && text !== null)) return;
  if (
    [before, after].some((store) => catalog.sdnRunning.inspect(store.get(runningPath)?.text ?? '{}').damage)
  )
    return;
  const remaining = [...readRunningConfig(after).vnets, ...readPendingConfig(after).vnets];
  for (const { id } of readRunningConfig(before).vnets) {
    const path = catalog.vnetFirewall.path(id);
    if (!findById(remaining, id) && after.get(path)) transaction.write(path, null);
  }
}
