/** Edits the rule list of a guest, node, datacenter or security group. Positions are zero-based. */
import { errorFields } from '@ryokan/api/error-body.ts';
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { type AnyText, msg, type TextsByProperty } from '@ryokan/api/text.ts';
import { type FirewallNameScope, unresolvedMembers } from '../compile-rule.ts';
import {
  addEntry,
  digestOf,
  entryLines,
  type FirewallDocument,
  insertLine,
  type Line,
  removeLine,
  sections,
  setEntry,
} from '../document.ts';
import { findMacro } from '../macros.ts';
import { formatRule, type Rule, type RuleType, ruleProblems } from '../rule.ts';
import { assertListDigest } from './change.ts';

/** Identifies a rule list within a document. */
export interface RuleList {
  readonly kind: 'rules' | 'group';
  /** Name of the security group. */
  readonly name?: string | undefined;
  readonly owner: 'guest' | 'node' | 'cluster' | 'group' | 'vnet';
}

/** Rule fields as sent by a client. An empty string or `-` clears a field. */
export type RuleFields = Readonly<Record<string, unknown>>;

/** A rule as returned by the API. */
export type RuleRow = Omit<Rule, 'enable'> & {
  readonly enable: number;
  readonly digest: string;
  readonly errors?: Readonly<Record<string, string>>;
  readonly errorTexts?: TextsByProperty;
};

const optional = [
  'macro',
  'iface',
  'source',
  'dest',
  'proto',
  'dport',
  'sport',
  'icmp-type',
  'log',
  'comment',
] as const;

type RuleLine = Line<Rule>;

export function listRules(document: FirewallDocument, list: RuleList, names: FirewallNameScope): RuleRow[] {
  const lines = linesOf(document, list);
  const digest = digestOf(lines);
  return lines.map((line) => {
    const rule = line.entry as Rule;
    const errors = line.problem === undefined ? nameProblems(rule, names) : errorsOf(line);
    return {
      ...rule,
      enable: rule.enable ? 1 : 0,
      digest,
      ...(Object.keys(errors).length > 0 ? errorFields(errors) : {}),
    };
  });
}

/** Returns the rule at `pos`. If there is none, throws with the exact message that clients match on. */
export function ruleAt<T>(rules: readonly T[], pos: number): T {
  const rule = rules[pos];
  if (rule === undefined)
    throw new RyokanError('not-found', msg`[firewall.noRule] no rule at position ${pos}`);
  return rule;
}

/** Inserts a rule at the top of the list. The rule is disabled unless `enable` is set. */
export function addRule(
  document: FirewallDocument,
  list: RuleList,
  fields: RuleFields,
  names: FirewallNameScope,
): void {
  const lines = linesOf(document, list);
  assertListDigest(lines, fields.digest as string | undefined);
  const rule = withFields(
    { type: fields.type as RuleType, action: String(fields.action), enable: false },
    fields,
  );
  assertValidRule(rule, list, names);
  addEntry(document, list.kind, rule, { name: list.name, before: lines[0] });
}

/**
 * Updates a rule. If `moveto` is set, the fields are left unchanged and the rule is moved in front of the
 * rule at position `moveto`.
 */
export function changeRule(
  document: FirewallDocument,
  list: RuleList,
  pos: number,
  fields: RuleFields,
  names: FirewallNameScope,
): void {
  const lines = linesOf(document, list);
  assertListDigest(lines, fields.digest as string | undefined);
  const line = ruleAt(lines, pos);
  const { moveto } = fields;
  if (typeof moveto === 'number') {
    if (moveto === pos) return;
    removeLine(document, list.kind, line);
    return insertLine(document, list.kind, line, { name: list.name, before: lines[moveto] });
  }
  const rule = withoutFields(withFields(line.entry as Rule, fields), fields.delete as string | undefined);
  // Disabling is one way to lift the block of a rule that names something unknown.
  const isDisabling =
    line.problem === undefined && formatRule(rule) === formatRule({ ...(line.entry as Rule), enable: false });
  if (!isDisabling) assertValidRule(rule, list, names);
  setEntry(list.kind, line, rule);
}

export function removeRule(
  document: FirewallDocument,
  list: RuleList,
  pos: number,
  digest: string | undefined,
): void {
  const lines = linesOf(document, list);
  assertListDigest(lines, digest);
  removeLine(document, list.kind, ruleAt(lines, pos));
}

function linesOf(document: FirewallDocument, { kind, name }: RuleList): RuleLine[] {
  if (kind === 'group' && sections(document, 'group', name).length === 0) {
    throw new RyokanError('not-found', msg`[firewall.noGroup] no such security group '${name ?? ''}'`);
  }
  return entryLines(document, kind, name) as RuleLine[];
}

/** Returns a rule's errors by field. If the line cannot be parsed, its error is reported under `action`. */
function errorsOf({ entry, problem = '' }: RuleLine): Record<string, AnyText> {
  const byField = entry ? ruleProblems(entry) : {};
  return Object.keys(byField).length > 0 ? byField : { action: problem };
}

function withFields(rule: Rule, fields: RuleFields): Rule {
  const changed: Record<string, unknown> = { ...rule };
  for (const key of ['type', 'action', ...optional] as const) {
    const value = fields[key];
    if (value === undefined) continue;
    if (value === '' || value === '-') delete changed[key];
    else changed[key] = value;
  }
  if (fields.enable !== undefined) changed.enable = fields.enable !== 0;
  if (typeof changed.macro === 'string') changed.macro = findMacro(changed.macro)?.name ?? changed.macro;
  return changed as unknown as Rule;
}

function withoutFields(rule: Rule, removed = ''): Rule {
  const changed: Record<string, unknown> = { ...rule };
  for (const key of splitList(removed)) {
    if (key === 'enable') changed.enable = false;
    else if (optional.some((field) => field === key)) delete changed[key];
    else
      throw new ParameterError({
        delete: msg`[firewall.fieldNotRemovable] '${key}' is not an optional field of a rule`,
      });
  }
  return changed as unknown as Rule;
}

const types: Readonly<Record<RuleList['owner'], readonly RuleType[]>> = {
  guest: ['in', 'out', 'group'],
  node: ['in', 'out', 'forward', 'group'],
  cluster: ['in', 'out', 'forward', 'group'],
  vnet: ['forward', 'group'],
  group: ['in', 'out', 'forward'],
};

/** Throws ParameterError with a message for each invalid field. */
function assertValidRule(rule: Rule, { owner }: RuleList, names: FirewallNameScope): void {
  const problems = { ...ruleProblems(rule), ...ownerProblems(rule, owner), ...nameProblems(rule, names) };
  if (Object.keys(problems).length > 0) throw new ParameterError(problems);
}

function ownerProblems({ type, action, iface }: Rule, owner: RuleList['owner']): Record<string, AnyText> {
  const problems: Record<string, AnyText> = {};
  if (!types[owner].includes(type)) {
    problems.type = msg`[firewall.ruleTypeNotAllowed] rules of the type '${type}' are not possible here. Allowed: ${types[owner].join(', ')}`;
  }
  if (type === 'forward' && action === 'REJECT')
    problems.action = msg`[firewall.forwardReject] forwarded packets cannot be rejected. Use DROP`;
  if (iface !== undefined && owner === 'vnet')
    problems.iface = msg`[sdnIpam.ruleInterface] rules of a VNet have no interface. Specify a source or destination`;
  if (iface !== undefined && owner === 'group')
    problems.iface = msg`[firewall.groupRuleInterface] rules of a security group have no interface. Set it on the rule that inserts the group`;
  if (iface !== undefined && owner === 'guest' && !/^net\d+$/.test(iface)) {
    problems.iface = msg`[firewall.notNetworkDevice] '${iface}' is not a network device of the guest. Use net0, net1, …`;
  }
  return problems;
}

/** Reports references to unknown groups, aliases and IP sets, which the compiler could not resolve. */
function nameProblems(rule: Rule, names: FirewallNameScope): Record<string, AnyText> {
  if (rule.type === 'group') {
    const known = sections(names.dc, 'group', rule.action).length > 0;
    return known ? {} : { action: msg`[firewall.groupMissing] there is no security group '${rule.action}'` };
  }
  const problems: Record<string, AnyText> = {};
  for (const field of ['source', 'dest'] as const) {
    const value = rule[field];
    if (value === undefined) continue;
    try {
      unresolvedMembers(names, value);
    } catch (error) {
      problems[field] = textOf(error);
    }
  }
  return problems;
}
