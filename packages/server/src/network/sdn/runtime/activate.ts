/** Brings everything in a plan into effect that ifupdown2 does not set up. It needs no config store. */
import type { DataPaths } from '../../../host/paths.ts';
import { loadTables, shortHash } from '../../nft-tables.ts';
import { compileBridgeRuleset, compileRuleset } from '../compiler/ruleset.ts';
import { applyRouting } from '../routing/apply.ts';
import type { AppliedSdn } from './applied.ts';
import { joinSharedVlans, labelVnets, limitArpReplies } from './devices.ts';
import { syncForwarding } from './forwarding.ts';
import { hostInterfaceNames } from './host-facts.ts';

/** Idempotent, and cheap if nothing has changed. `hasRules` means that the caller has just called `loadRuleset`. */
export async function activatePlan(
  paths: DataPaths,
  applied: AppliedSdn,
  { hasRules = false } = {},
): Promise<void> {
  try {
    if (!hasRules) await loadRuleset(paths, applied);
    await labelVnets(applied.plan);
    await joinSharedVlans(applied.plan);
  } finally {
    // The cluster's own traffic may depend on a fabric, so no other failure may keep FRR from being restarted.
    await applyRouting(paths, applied.plan.files);
  }
  limitArpReplies(applied.plan);
}

export function loadRuleset(paths: DataPaths, applied: AppliedSdn): Promise<void> {
  const { plan, hostAddresses = [] } = applied;
  const nodeAddresses = [...applied.nodeAddresses, ...hostAddresses];
  return syncForwarding(paths, plan, async ({ ipv4, ipv6 }) => {
    const own = hostInterfaceNames();
    const unrelated = own.filter((name) => !plan.interfaces.some((stanza) => stanza.name === name));
    const guarded = { ipv4, ipv6: ipv6 ? unrelated : [] };
    // Nodes can share a network namespace.
    const name = `ryokan_sdn_${shortHash(paths.root)}`;
    await loadTables(
      { id: `inet ${name}`, chains: compileRuleset({ plan, nodeAddresses, joined: own, guarded }) },
      { id: `bridge ${name}`, chains: compileBridgeRuleset(plan) },
    );
  });
}
