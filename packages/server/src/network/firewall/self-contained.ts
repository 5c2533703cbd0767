/** Resolves the datacenter's security groups, aliases and IP sets into the rules of a guest, for use at another site. */
import { formatRange } from '@ryokan/api/ip-address.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { addressRanges, type FirewallNameScope, unresolvedMembers } from './compile-rule.ts';
import {
  entryLines,
  type FirewallDocument,
  formatDocument,
  insertLine,
  parseDocument,
  removeLine,
  sections,
  setEntry,
} from './document.ts';
import { clusterFirewall, guestFirewall, readDocument } from './documents.ts';
import { fallbackRules, formatRule, type Rule } from './rule.ts';

/** The file of a deduplicated backup that has the result of `selfContainedRulesOf`. */
export const selfContainedBlob = 'fw-resolved.conf';

/** Returns undefined if the guest's rules use no definition of the datacenter. */
export function selfContainedRulesOf(store: ConfigStore, vmid: number): string | undefined {
  const text = store.get(guestFirewall(vmid))?.text;
  const resolved = text && selfContainedRules(text, readDocument(store, clusterFirewall));
  return resolved === text ? undefined : resolved;
}

/** Returns rules that filter the same packets without `dc`. Names that `dc` does not define are left as they are. */
export function selfContainedRules(text: string, dc: FirewallDocument): string {
  const guest = parseDocument(text);
  for (const line of entryLines(guest, 'ipset')) {
    const cidr = line.entry && resolve(line.entry.cidr, { dc, guest });
    if (line.entry && cidr && cidr !== line.entry.cidr) setEntry('ipset', line, { ...line.entry, cidr });
  }
  for (const line of entryLines(guest, 'rules')) {
    const { entry: rule, problem } = line;
    if (!rule?.enable || problem !== undefined) continue;
    const rules = rule.type === 'group' ? groupRules(rule, dc) : resolveRule(rule, { dc, guest });
    if (rules.map(formatRule).join('\n') === formatRule(rule)) continue;
    for (const entry of rules)
      insertLine(guest, 'rules', { text: formatRule(entry), entry }, { before: line });
    removeLine(guest, 'rules', line);
  }
  return formatDocument(guest);
}

function groupRules(rule: Rule, dc: FirewallDocument): Rule[] {
  if (sections(dc, 'group', rule.action).length === 0) return [rule];
  return entryLines(dc, 'group', rule.action)
    .flatMap(({ text, entry, problem }) => (problem === undefined ? (entry ?? []) : fallbackRules(text)))
    .filter(({ enable, type }) => enable && (type === 'in' || type === 'out'))
    .flatMap((member) => resolveRule(member, { dc }))
    .map((member) => ({ ...member, iface: rule.iface, comment: member.comment ?? rule.action }));
}

/** A rule with an empty IP set matches nothing, and is dropped. */
function resolveRule(rule: Rule, names: FirewallNameScope): Rule[] {
  const [source, dest] = [rule.source, rule.dest].map((text) => text && resolve(text, names));
  return source === '' || dest === '' ? [] : [{ ...rule, source, dest }];
}

/** Returns the addresses of a source or destination, or `text` if it does not need the datacenter's definitions. */
function resolve(text: string, names: FirewallNameScope): string {
  const addressesIn = (scope: FirewallNameScope) => {
    try {
      // The addresses of an incomplete set would make its rule fail open.
      if (unresolvedMembers(scope, text).length > 0) return undefined;
      return ([4, 6] as const)
        .flatMap((family) => addressRanges(scope, text, family).map(formatRange))
        .join(',');
    } catch {
      return undefined;
    }
  };
  return addressesIn({ ...names, dc: parseDocument('') }) === undefined ? (addressesIn(names) ?? text) : text;
}
