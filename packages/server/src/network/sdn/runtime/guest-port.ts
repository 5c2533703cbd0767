/** Checks a guest's bridge against the running SDN configuration. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { interfaceExists } from '../../bridge.ts';
import { readRunningOrPending } from '../config/documents.ts';
import { findById, isOnNode } from '../model.ts';
import { readApplied } from './applied.ts';

interface Host {
  readonly store: ConfigStore;
  readonly settings: { readonly node: string };
  readonly paths: { readonly root: string };
}

const catchUpTimeoutMs = 120_000;

/** Rejects if the bridge is a VNet of other nodes. Waits for a VNet that was created while the node was offline. */
export async function waitForVnet({ store, settings, paths }: Host, bridge: string): Promise<void> {
  const config = readRunningOrPending(store);
  const zone = findById(config.zones, findById(config.vnets, bridge)?.zone);
  if (!zone) return;
  // Outside its zone, a bridge with the name of a VNet is another network, which the VNet's users may not use.
  if (!isOnNode(zone, settings.node))
    throw new RyokanError(
      'not-found',
      msg(
        'sdnNode.notOnNode',
      )`VNet '${bridge}' is not available on this node. Add the node to zone '${zone.id}', or choose another network.`,
      { context: { bridge } },
    );
  if (interfaceExists(bridge)) return;
  await waitUntil(() => readApplied(paths.root).version >= config.version, {
    intervalMs: 250,
    timeoutMs: catchUpTimeoutMs,
  });
}
