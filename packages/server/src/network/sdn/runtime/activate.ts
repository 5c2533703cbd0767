/** Brings everything in a plan into effect that ifupdown2 does not set up. It needs no config store. */
import { createHash } from 'node:crypto';
import type { DataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { compileBridgeRuleset, compileRuleset } from '../compiler/ruleset.ts';
import { applyRouting } from '../routing/apply.ts';
import type { AppliedSdn } from './applied.ts';
import { joinSharedVlans, labelVnets, limitArpReplies } from './devices.ts';
import { syncForwarding } from './forwarding.ts';
import { hostInterfaceNames } from './host-facts.ts';

/** Idempotent, and cheap if nothing has changed. */
export async function activatePlan(paths: DataPaths, applied: AppliedSdn): Promise<void> {
  try {
    await loadRuleset(paths, applied);
    await labelVnets(applied.plan);
    await joinSharedVlans(applied.plan);
  } finally {
    // The cluster's own traffic may depend on a fabric, so no other failure may keep FRR from being restarted.
    await applyRouting(paths, applied.plan.files);
  }
  limitArpReplies(applied.plan);
}

const shortHash = (text: string) => createHash('sha256').update(text).digest('hex').slice(0, 12);

export function loadRuleset(paths: DataPaths, applied: AppliedSdn): Promise<void> {
  const { plan, hostAddresses = [] } = applied;
  const nodeAddresses = [...applied.nodeAddresses, ...hostAddresses];
  return syncForwarding(paths, plan, async ({ ipv4, ipv6 }) => {
    const own = hostInterfaceNames();
    const unrelated = own.filter((name) => !plan.interfaces.some((stanza) => stanza.name === name));
    const guarded = { ipv4, ipv6: ipv6 ? unrelated : [] };
    const families = {
      inet: compileRuleset({ plan, nodeAddresses, joined: own, guarded }),
      bridge: compileBridgeRuleset(plan),
    };
    const tables = (await run('nft', ['list', 'chains'])).stdout.split(/^(?=table )/m);
    const scripts = Object.entries(families).flatMap(([family, chains]) => {
      // Nodes can share a network namespace.
      const table = `table ${family} ryokan_sdn_${shortHash(paths.root)}`;
      // The name of this empty chain identifies the loaded rules. Reloading nftables.service removes it with them.
      const stamp = `rules_${shortHash(chains)}`;
      const loaded = tables.find((text) => text.startsWith(table));
      if (chains === '' ? loaded === undefined : loaded?.includes(stamp)) return [];
      const content = chains && `${table} {\nchain ${stamp} {\n}\n${chains}}\n`;
      return [`${table} {}\ndelete ${table}\n${content}`];
    });
    if (scripts.length > 0) await run('nft', ['-f', '-'], { input: scripts.join('') });
  });
}
