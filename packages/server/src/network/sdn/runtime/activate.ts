/** Brings everything in a plan into effect that ifupdown2 does not set up. It needs no config store. */
import { createHash } from 'node:crypto';
import type { DataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { compileRuleset } from '../compiler/ruleset.ts';
import { applyRouting } from '../routing/apply.ts';
import type { AppliedSdn } from './applied.ts';
import { labelVnets } from './devices.ts';
import { syncForwarding } from './forwarding.ts';
import { hostInterfaceNames } from './host-facts.ts';

/** Idempotent, and cheap if nothing has changed. */
export async function activatePlan(paths: DataPaths, applied: AppliedSdn): Promise<void> {
  await loadRuleset(paths, applied);
  await labelVnets(applied.plan);
  await applyRouting(paths, applied.plan.files);
}

const shortHash = (text: string) => createHash('sha256').update(text).digest('hex').slice(0, 12);

export function loadRuleset(paths: DataPaths, { plan, nodeAddresses }: AppliedSdn): Promise<void> {
  return syncForwarding(paths, plan, async ({ ipv4, ipv6 }) => {
    const own = hostInterfaceNames();
    const unrelated = own.filter((name) => !plan.interfaces.some((stanza) => stanza.name === name));
    const guarded = { ipv4, ipv6: ipv6 ? unrelated : [] };
    const chains = compileRuleset({ plan, nodeAddresses, joined: own, guarded });
    // Nodes can share a network namespace.
    const name = `ryokan_sdn_${shortHash(paths.root)}`;
    // The name of this empty chain identifies the loaded rules. Reloading nftables.service removes it with them.
    const stamp = `rules_${shortHash(chains)}`;
    const { stdout } = await run('nft', ['list', 'chains', 'inet']);
    const loaded = stdout.split(/^table inet /m).find((text) => text.startsWith(name));
    if (chains === '' ? loaded === undefined : loaded?.includes(stamp)) return;
    const table = `table inet ${name}`;
    const content = chains && `${table} {\nchain ${stamp} {\n}\n${chains}}\n`;
    await run('nft', ['-f', '-'], { input: `${table} {}\ndelete ${table}\n${content}` });
  });
}
