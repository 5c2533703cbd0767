/** Checks a guest's bridge against the running SDN configuration. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { interfaceExists } from '../../bridge.ts';
import { readRunningOrPending } from '../config/documents.ts';
import { findById, isOnNode } from '../model.ts';
import { readApplied } from './applied.ts';
import type { VnetHost } from './name-conflicts.ts';

const catchUpTimeoutMs = 120_000;

/**
 * Rejects if the bridge is a VNet that this node cannot provide. Waits for a VNet that was created while the node
 * was offline.
 */
export async function waitForVnet(host: VnetHost, bridge: string, vmid: number): Promise<void> {
  const { store, settings, paths } = host;
  const config = readRunningOrPending(store);
  const zone = findById(config.zones, findById(config.vnets, bridge)?.zone);
  if (!zone) return;
  const names = interfaceExists(bridge) ? await import('./name-conflicts.ts') : undefined;
  if (names?.isHostInterface(host, bridge)) {
    const conflict = await names.nameConflictOf(host, bridge, vmid);
    if (conflict) throw new RyokanError('state', conflict);
    return;
  }
  if (!isOnNode(zone, settings.node))
    throw new RyokanError(
      'not-found',
      msg`[sdnNode.notOnNode] VNet '${bridge}' is not available on this node. Add the node to zone '${zone.id}', or choose another network`,
      { context: { bridge } },
    );
  if (interfaceExists(bridge)) return;
  await waitUntil(() => readApplied(paths.root).version >= config.version, {
    intervalMs: 250,
    timeoutMs: catchUpTimeoutMs,
  });
}
