/**
 * Decides what a rule does if it cannot be resolved, as after a manual edit or in a restored guest. It fails closed: it
 * accepts no more, and blocks no less, than it would with any definition of the missing name.
 */
import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg, Text } from '@ryokan/api/text.ts';
import { addressRanges, type FirewallNameScope, setContent, unresolvedMembers } from '../compile-rule.ts';
import { documentProblems, entryLines, type FirewallDocument, type Line, sections } from '../document.ts';
import { dropAll, fallbackRules, type Rule } from '../rule.ts';

export interface ResolvedRule {
  /** Its type is a direction, and all of its names can be looked up in `names`. */
  readonly rule: Rule;
  readonly names: FirewallNameScope;
  /**
   * Set if the rule blocks more than was written: without some of its conditions, or in place of rules that are
   * unknown altogether.
   */
  readonly fallback?: 'conditions' | 'rules' | undefined;
}

type Report = FirewallNameScope['report'];

export const failsClosedText = (problem: AnyText): Text =>
  msg`[firewall.failsClosed] ${problem}. Until this is corrected, all traffic that it could apply to is blocked, except for the management access to the nodes`;

export const isFailsClosedText = (text: AnyText): boolean =>
  text instanceof Text && text.id === failsClosedText('').id;

export const lineProblems = (path: string, document: FirewallDocument): Text[] =>
  documentProblems(document).map(({ line, text, failsClosed }) => {
    const problem = msg`[firewall.problemInLine] ${path} line ${line}: ${text}`;
    return failsClosed ? failsClosedText(problem) : problem;
  });

const at =
  (where: string, report: Report, wrap: (text: Text) => AnyText = (text) => text) =>
  (problem: AnyText) =>
    report?.(wrap(msg`[firewall.problemAt] ${where}: ${problem}`));

/**
 * Returns the enabled rules of a document, with its security groups expanded. Unknown names are reported with `where`,
 * which identifies the document. Invalid lines are left to `lineProblems`.
 */
export const resolveRules = (
  document: FirewallDocument,
  { report, ...names }: FirewallNameScope,
  where: string,
): ResolvedRule[] =>
  entryLines(document, 'rules').flatMap((line, pos) =>
    line.entry?.type === 'group' && line.entry.enable && line.problem === undefined
      ? resolveGroup(line.entry, names.dc, where, report)
      : resolveLine(line, names, `${where} rule ${pos}`, report),
  );

/** The rules of a security group can refer only to the datacenter's aliases and IP sets. */
function resolveGroup(
  { action: name, iface }: Rule,
  dc: FirewallDocument,
  where: string,
  report: Report,
): ResolvedRule[] {
  if (sections(dc, 'group', name).length === 0) {
    at(where, report, failsClosedText)(msg`[firewall.groupMissing] there is no security group '${name}'`);
    return dropAll(iface).map((rule) => ({ rule, names: { dc }, fallback: 'rules' }));
  }
  return entryLines(dc, 'group', name)
    .filter(({ entry }) => entry?.type !== 'group')
    .flatMap((line) => resolveLine(line, { dc }, `firewall/cluster.fw group ${name}`, report))
    .map((resolved) => ({ ...resolved, rule: { ...resolved.rule, iface } }));
}

function resolveLine(
  { text, entry, problem }: Line<Rule>,
  names: FirewallNameScope,
  where: string,
  report: Report,
): ResolvedRule[] {
  if (problem === undefined) return entry?.enable ? resolveRule(entry, names, where, report) : [];
  const rules = fallbackRules(text);
  return rules
    .flatMap((rule) => resolveRule(rule, names, where, report))
    .map((resolved) => ({ ...resolved, fallback: rules.length > 1 ? 'rules' : 'conditions' }));
}

function resolveRule(rule: Rule, names: FirewallNameScope, where: string, report: Report): ResolvedRule[] {
  const accepts = rule.action === 'ACCEPT';
  const reportUnsafe = at(where, report, accepts ? undefined : failsClosedText);
  let isUnknown = false;
  const unsafe = (['source', 'dest'] as const).filter((field) => {
    const text = rule[field];
    try {
      // An ACCEPT rule is still safe without a member, and a blocking rule without an exclusion.
      const members = text === undefined ? [] : unresolvedMembers(names, text);
      for (const { nomatch, problem } of members)
        (nomatch === accepts ? reportUnsafe : at(where, report))(problem);
      return members.some(({ nomatch }) => nomatch === accepts);
    } catch (error) {
      isUnknown = true;
      reportUnsafe(textOf(error));
      return true;
    }
  });
  if (unsafe.length === 0) {
    if (!accepts && hasNoCommonFamily(rule, names))
      at(
        where,
        report,
      )(
        msg`[firewall.mixedFamilies] the rule blocks nothing, because its source and its destination are not both IPv4 or both IPv6. Correct the rule, or its alias or IP set`,
      );
    return [{ rule, names }];
  }
  if (accepts) return [];
  const widened = { ...rule, ...Object.fromEntries(unsafe.map((field) => [field, undefined])) };
  // The known members of a set stay blocked even where a fallback makes an exception.
  return [...(isUnknown ? [] : [{ rule, names }]), { rule: widened, names, fallback: 'conditions' }];
}

/** An empty IP set does not count, because it is meant to match nothing. */
function hasNoCommonFamily(
  { source, dest }: Rule,
  { report: _report, ...names }: FirewallNameScope,
): boolean {
  if (source === undefined || dest === undefined) return false;
  const familiesOf = (text: string) =>
    new Set(([4, 6] as const).filter((family) => addressRanges(names, text, family).length > 0));
  const [from, to] = [familiesOf(source), familiesOf(dest)];
  return from.size > 0 && to.size > 0 && from.isDisjointFrom(to);
}

/** Returns a rule that blocks all inbound traffic if the datacenter's `blacklist` has an unresolved member. */
export function blacklistFallback({ dc, report }: FirewallNameScope): ResolvedRule[] {
  if (sections(dc, 'ipset', 'blacklist').length === 0) return [];
  const { unresolved } = setContent({ dc }, 'dc', 'blacklist');
  for (const { nomatch, problem } of unresolved) report?.(nomatch ? problem : failsClosedText(problem));
  const rule: Rule = { type: 'in', action: 'DROP', enable: true };
  return unresolved.some(({ nomatch }) => !nomatch) ? [{ rule, names: { dc }, fallback: 'conditions' }] : [];
}
