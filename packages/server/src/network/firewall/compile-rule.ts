/** Pure functions that compile a single rule into nft match expressions. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { formatRange, type IpRange, parseRange } from '@ryokan/api/ip-address.ts';
import type { IpFamily } from '@ryokan/api/ip-syntax.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { effectiveRanges, type SetEntry } from './address.ts';
import { type AddressPart, parseSetAddress, type Scope, splitAddresses } from './address-spec.ts';
import { entries, type FirewallDocument, sections } from './document.ts';
import { findMacro, type MacroPart } from './macros.ts';
import { icmp4, icmp6, icmpType, protocolNumber } from './names.ts';
import { icmpFamily, invalid, parsePorts, type Rule } from './rule.ts';

export type Direction = 'in' | 'out' | 'forward';

/**
 * Documents in which a rule's aliases and IP sets are looked up. Security groups see only the datacenter's.
 */
export interface FirewallNameScope {
  readonly dc: FirewallDocument;
  readonly guest?: FirewallDocument | undefined;
  /** Called with the reason whenever an IP set member is skipped. */
  readonly report?: ((problem: AnyText) => void) | undefined;
}

/** Resolves an alias to its address range. Throws if the alias does not exist. */
function aliasRange(names: FirewallNameScope, scope: Scope | undefined, name: string): IpRange {
  for (const document of documentsOf(names, scope)) {
    const alias = entries(document, 'aliases').find(
      (entry) => entry.name.toLowerCase() === name.toLowerCase(),
    );
    const range = alias && parseRange(alias.cidr);
    if (range) return range;
  }
  throw new RyokanError(
    'parameter',
    msg`[firewall.aliasMissing] there is no alias '${scope ? `${scope}/` : ''}${name}'`,
  );
}

interface SetContent {
  readonly members: readonly SetEntry[];
  /** The members that are invalid or name an unknown alias. */
  readonly unresolved: readonly { readonly nomatch: boolean; readonly problem: AnyText }[];
}

/** Throws if the set does not exist. A guest's aliases have no effect on the sets of the datacenter. */
export function setContent(names: FirewallNameScope, scope: Scope | undefined, name: string): SetContent {
  const document = documentsOf(names, scope).find(
    (candidate) => sections(candidate, 'ipset', name).length > 0,
  );
  const generated = !document && (scope ?? 'sdn') === 'sdn' ? names.dc.sdnSet?.(name) : undefined;
  if (generated) return { members: generated, unresolved: [] };
  if (!document)
    throw new RyokanError(
      'parameter',
      msg`[firewall.noSuchSet] there is no IP set '+${scope ? `${scope}/` : ''}${name}'`,
    );
  const visible = document === names.dc ? { dc: document } : names;
  const members: SetEntry[] = [];
  const unresolved: SetContent['unresolved'][number][] = [];
  for (const { text, entry, problem } of sections(document, 'ipset', name).flatMap(({ lines }) => lines)) {
    const nomatch = text.trim().startsWith('!');
    const addUnresolved = (reason: AnyText) =>
      unresolved.push({ nomatch, problem: msg`[firewall.inSet] IP set ${name}: ${reason}` });
    try {
      if (entry) members.push({ range: rangeOf(visible, parseSetAddress(entry.cidr)), nomatch });
      else if (problem !== undefined) addUnresolved(problem);
    } catch (error) {
      addUnresolved(textOf(error));
    }
  }
  return { members, unresolved };
}

/** Returns the addresses of an IP set in one family, without its unresolved members. Throws if the set does not exist. */
export function setRanges(
  names: FirewallNameScope,
  scope: Scope | undefined,
  name: string,
  family: IpFamily,
): IpRange[] {
  const { members, unresolved } = setContent(names, scope, name);
  for (const { problem } of unresolved) names.report?.(problem);
  return effectiveRanges(members, family);
}

/** Returns the unresolved members of the IP set in a source or destination. Throws if a name itself is unknown. */
export function unresolvedMembers(names: FirewallNameScope, text: string): SetContent['unresolved'] {
  return splitAddresses(text).flatMap((part) => {
    if (part.kind === 'ipset') return setContent(names, part.scope, part.name).unresolved;
    rangeOf(names, part);
    return [];
  });
}

function documentsOf({ dc, guest }: FirewallNameScope, scope: Scope | undefined): FirewallDocument[] {
  if (scope === 'sdn') return [];
  const own = guest && scope !== 'dc' ? [guest] : [];
  return scope === 'guest' ? own : [...own, dc];
}

function rangeOf(names: FirewallNameScope, part: AddressPart): IpRange {
  if (part.kind === 'range') return part.range;
  return aliasRange(names, part.scope, part.name);
}

/** Resolves a rule's source or destination to its address ranges in one family. The result may be empty. */
export function addressRanges(names: FirewallNameScope, text: string, family: IpFamily): IpRange[] {
  const parts = splitAddresses(text);
  const [first] = parts;
  if (first?.kind === 'ipset') return setRanges(names, first.scope, first.name, family);
  return effectiveRanges(
    parts.map((part) => ({ range: rangeOf(names, part), nomatch: false })),
    family,
  );
}

/** Returns rules that drop packets from the datacenter's `blacklist` IP set, if it exists. */
export function blacklistStatements({ cluster: dc }: { readonly cluster: FirewallDocument }): string[] {
  if (sections(dc, 'ipset', 'blacklist').length === 0) return [];
  return ([4, 6] as const).flatMap((family) => {
    const match = addressMatch('saddr', setRanges({ dc }, 'dc', 'blacklist', family));
    return match === undefined ? [] : [`${match} drop`];
  });
}

/**
 * Returns a match for packets from (`saddr`) or to (`daddr`) the given ranges, which must be of one family.
 * Returns undefined if `ranges` is empty.
 */
export function addressMatch(field: 'saddr' | 'daddr', ranges: readonly IpRange[]): string | undefined {
  const [first] = ranges;
  if (!first) return undefined;
  const ip = first.family === 4 ? 'ip' : 'ip6';
  return `meta protocol ${ip} ${ip} ${field} ${nftSet(ranges.map(formatRange))}`;
}

export const nftSet = (values: readonly string[]): string =>
  values.length === 1 ? (values[0] ?? '') : `{ ${values.join(', ')} }`;

/**
 * Returns a rule's match expressions, one per resulting nft rule. `''` matches every packet. An empty array
 * means that the rule matches nothing, as with an empty IP set. Throws on unknown names.
 */
export function ruleMatches(rule: Rule, names: FirewallNameScope): string[] {
  const families = addressFamilies(rule, names);
  const macro = rule.macro === undefined ? undefined : findMacro(rule.macro);
  if (rule.macro !== undefined && !macro)
    throw invalid(msg`[firewall.unknownMacro] unknown macro '${rule.macro}'`);
  const parts = macro?.parts ?? [ownPart(rule)];
  return parts.flatMap((part) => {
    const protocol = protocolMatch(part, rule);
    return families
      .filter(
        ({ family }) => protocol.family === undefined || family === undefined || family === protocol.family,
      )
      .map(({ family, match }) =>
        [match, family === undefined ? protocol.prefix : '', protocol.match]
          .filter((expression) => expression !== '')
          .join(' '),
      );
  });
}

const ownPart = (rule: Rule): Partial<MacroPart> => ({
  ...(rule.proto === undefined ? {} : { proto: rule.proto }),
  ...(rule.dport === undefined ? {} : { dport: rule.dport }),
  ...(rule['icmp-type'] === undefined ? {} : { icmpType: rule['icmp-type'] }),
});

/**
 * Returns one match for each address family in which the rule's addresses exist. A rule without addresses
 * yields a single match for all families.
 */
function addressFamilies(
  rule: Rule,
  names: FirewallNameScope,
): { family: IpFamily | undefined; match: string }[] {
  const fields = (['source', 'dest'] as const).filter((field) => rule[field] !== undefined);
  if (fields.length === 0) return [{ family: undefined, match: '' }];
  return ([4, 6] as const).flatMap((family) => {
    const matches = fields.map((field) => {
      const values = addressRanges(names, rule[field] ?? '', family).map(formatRange);
      return values.length === 0
        ? undefined
        : `${family === 4 ? 'ip' : 'ip6'} ${field === 'source' ? 'saddr' : 'daddr'} ${nftSet(values)}`;
    });
    if (matches.includes(undefined)) return [];
    return [{ family, match: [`meta protocol ${family === 4 ? 'ip' : 'ip6'}`, ...matches].join(' ') }];
  });
}

function protocolMatch(
  part: Partial<MacroPart>,
  rule: Rule,
): { family?: IpFamily; prefix: string; match: string } {
  if (part.proto === undefined) return { prefix: '', match: '' };
  const protocol = protocolNumber(part.proto);
  if (protocol === undefined)
    throw invalid(
      msg`[firewall.unknownProtocol] unknown protocol '${part.proto}'. Specify a known name or the protocol number`,
    );
  const family = icmpFamily(part.proto);
  const match = `meta l4proto ${protocol}`;
  if (family !== undefined && (protocol === icmp4 || protocol === icmp6)) {
    return {
      family,
      prefix: `meta protocol ${family === 4 ? 'ip' : 'ip6'}`,
      match: icmpMatch(family, match, part),
    };
  }
  const sport = part.sport ?? rule.sport;
  return {
    prefix: '',
    match: [
      match,
      ...(sport === undefined ? [] : [`th sport ${nftSet(parsePorts(sport))}`]),
      ...(part.dport === undefined ? [] : [`th dport ${nftSet(parsePorts(part.dport))}`]),
    ].join(' '),
  };
}

function icmpMatch(family: IpFamily, match: string, part: Partial<MacroPart>): string {
  const name = part.icmpType ?? part.dport;
  if (name === undefined) return match;
  const found = icmpType(family, name);
  if (!found) throw invalid(msg`[firewall.unknownIcmpType] unknown ICMP type '${name}'`);
  const keyword = family === 4 ? 'icmp' : 'icmpv6';
  return [
    match,
    ...(found.type === undefined ? [] : [`${keyword} type ${found.type}`]),
    ...(found.code === undefined ? [] : [`${keyword} code ${found.code}`]),
  ].join(' ');
}
