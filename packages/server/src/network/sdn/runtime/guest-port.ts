/** Checks a guest's bridge against the running SDN configuration. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { readRunningConfig } from '../config/documents.ts';
import { findById, isOnNode, type RunningConfig } from '../model.ts';

/** Outside its zone, a bridge with the name of a VNet is another network, which the VNet's users may not use. */
export function assertVnetOnNode(
  host: { readonly store: ConfigStore; readonly settings: { readonly node: string } },
  bridge: string,
): void {
  let config: RunningConfig;
  try {
    config = readRunningConfig(host.store);
  } catch {
    // A damaged document is reported as a finding, and must not keep every guest from starting.
    return;
  }
  const zone = findById(config.zones, findById(config.vnets, bridge)?.zone);
  if (zone && !isOnNode(zone, host.settings.node))
    throw new RyokanError(
      'not-found',
      msg(
        'sdnNode.notOnNode',
      )`VNet '${bridge}' is not available on this node. Add the node to zone '${zone.id}', or choose another network.`,
      { context: { bridge } },
    );
}
