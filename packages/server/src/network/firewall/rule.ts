/**
 * Parses, formats and validates a rule line of a firewall document. A leading `|` disables the rule.
 * Examples:
 * - `IN SSH(ACCEPT) -i net0 -source 192.0.2.0/24 -log info # from the office`
 * - `|OUT DROP -p tcp -dport 25,465`
 * - `GROUP webserver -i net1`
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { firewallLogLevels } from '@ryokan/api/schema/firewall.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { splitAddresses } from './address-spec.ts';
import { findMacro } from './macros.ts';
import { hasPorts, icmpType, protocolNumber, servicePort } from './names.ts';

export const ruleTypes = ['in', 'out', 'forward', 'group'] as const;
export type RuleType = (typeof ruleTypes)[number];

export const verdicts = ['ACCEPT', 'DROP', 'REJECT'] as const;
export type Verdict = (typeof verdicts)[number];

export interface Rule {
  readonly type: RuleType;
  /** A verdict, or the security group's name. */
  readonly action: string;
  readonly enable: boolean;
  readonly macro?: string | undefined;
  readonly iface?: string | undefined;
  readonly source?: string | undefined;
  readonly dest?: string | undefined;
  readonly proto?: string | undefined;
  readonly dport?: string | undefined;
  readonly sport?: string | undefined;
  readonly 'icmp-type'?: string | undefined;
  readonly log?: string | undefined;
  readonly comment?: string | undefined;
}

/** Maps the options of a rule line to `Rule` fields, in output order. */
const options = {
  i: 'iface',
  source: 'source',
  dest: 'dest',
  p: 'proto',
  dport: 'dport',
  sport: 'sport',
  'icmp-type': 'icmp-type',
  log: 'log',
} as const;

const fieldsByOption: ReadonlyMap<string, string> = new Map([...Object.entries(options), ['proto', 'proto']]);

/** Creates the error for an invalid line of a firewall document. */
export const invalid = (problem: AnyText): RyokanError => new RyokanError('parameter', problem);

/** Parses a rule line. Throws a descriptive error on invalid syntax. */
export function parseRule(line: string): Rule {
  const [, off, body = '', comment] =
    /^(\|)?([^#]*)(?:#(.*))?$/.exec(line.trim())?.map((part) => part?.trim()) ?? [];
  const [typeText = '', actionText = '', ...words] = body.split(/\s+/);
  const type = ruleTypes.find((candidate) => candidate === typeText.toLowerCase());
  if (!type)
    throw invalid(
      msg`[firewall.ruleStart] a rule starts with IN, OUT, FORWARD or GROUP, not with '${typeText}'`,
    );
  if (actionText === '') throw invalid(msg`[firewall.noAction] the action is missing`);
  const [, macro, verdict] = /^([\w-]+)\(([\w-]+)\)$/.exec(actionText) ?? [];
  return {
    type,
    action: verdict ?? actionText,
    enable: off === undefined,
    ...(macro === undefined ? {} : { macro }),
    ...parseOptions(words),
    ...(comment ? { comment } : {}),
  };
}

function parseOptions(words: readonly string[]): Partial<Rule> {
  const found: Record<string, string> = {};
  for (let i = 0; i < words.length; i += 2) {
    const key = fieldsByOption.get((words[i] ?? '').replace(/^--?/, ''));
    const value = words[i + 1];
    if (!key || !words[i]?.startsWith('-'))
      throw invalid(msg`[firewall.unknownOption] unknown option '${words[i] ?? ''}'`);
    if (value === undefined)
      throw invalid(msg`[firewall.noValue] the value of '${words[i] ?? ''}' is missing`);
    // If an option is repeated, its last value counts, as in Proxmox VE.
    found[key] = value;
  }
  return found;
}

/** Keeps the spaces within a comment, because Terraform compares what it reads with what it wrote. */
export const singleLine = (comment = ''): string => comment.replace(/[\n\r\u2028\u2029]+/g, ' ').trim();

/** Formats a rule as a line. Line breaks in the comment become spaces. */
export function formatRule(rule: Rule): string {
  const action = rule.macro === undefined ? rule.action : `${rule.macro}(${rule.action})`;
  const words = Object.entries(options).flatMap(([option, key]) => {
    const value = rule[key];
    return value === undefined ? [] : [`-${option} ${value.replace(/\s+/g, '')}`];
  });
  const comment = singleLine(rule.comment);
  return [
    `${rule.enable ? '' : '|'}${rule.type.toUpperCase()} ${action}`,
    ...words,
    ...(comment ? [`# ${comment}`] : []),
  ].join(' ');
}

/**
 * Validates a rule in isolation and returns the problems by field. References to aliases, IP sets and groups
 * are checked elsewhere.
 */
export function ruleProblems(rule: Rule): Record<string, AnyText> {
  const problems: Record<string, AnyText> = {};
  if (rule.iface !== undefined && !/^[A-Za-z][\w.:-]{0,19}$/.test(rule.iface)) {
    problems.iface = msg`[firewall.badInterface] '${rule.iface}' is not a valid name of a network interface`;
  }
  if (rule.type === 'group') {
    if (rule.macro !== undefined)
      problems.macro = msg`[firewall.groupWithMacro] a rule that inserts a security group cannot have a macro`;
    return problems;
  }
  if (!verdicts.some((verdict) => verdict === rule.action)) {
    problems.action = msg`[firewall.unknownAction] unknown action '${rule.action}'. Allowed: ${verdicts.join(', ')}`;
  }
  if (rule.macro !== undefined && !findMacro(rule.macro))
    problems.macro = msg`[firewall.unknownMacro] unknown macro '${rule.macro}'`;
  if (rule.log !== undefined && !firewallLogLevels.some((level) => level === rule.log)) {
    problems.log = msg`[firewall.unknownLogLevel] unknown log level '${rule.log}'. Allowed: ${firewallLogLevels.join(', ')}`;
  }
  for (const field of ['source', 'dest'] as const) {
    const value = rule[field];
    if (value !== undefined) addProblem(problems, field, () => splitAddresses(value));
  }
  portProblems(rule, problems);
  return problems;
}

/** Stands in for rules that are unknown altogether. */
export const dropAll = (iface?: string): Rule[] =>
  (['in', 'out', 'forward'] as const).map((type) => ({ type, action: 'DROP', enable: true, iface }));

/**
 * Returns the rules that replace an invalid line. A line that may be meant to block traffic does so without its invalid
 * conditions. A line that only accepts, is disabled or is not a rule at all has no replacement.
 */
export function fallbackRules(line: string): Rule[] {
  const words = (line.split('#')[0] ?? '').trim().split(/\s+/);
  if (words[0]?.startsWith('|')) return [];
  const rule = longestRule(words);
  if (!rule) return words.some((word) => /\b(?:DROP|REJECT)\b/i.test(word)) ? dropAll() : [];
  if (rule.type !== 'group' && /ACCEPT/i.test(rule.action)) return [];
  const problems = Object.keys(ruleProblems(rule));
  const hasProtocol = !problems.includes('proto') && !problems.includes('macro');
  const omitted = [...problems, ...(hasProtocol ? [] : ['proto', 'dport', 'sport', 'icmp-type'])];
  const valid: Rule = { ...rule, ...Object.fromEntries(omitted.map((field) => [field, undefined])) };
  if (rule.type === 'group') return dropAll(valid.iface);
  return [{ ...valid, action: rule.action === 'REJECT' ? 'REJECT' : 'DROP' }];
}

/** Parses as many of the leading words as form a rule. */
function longestRule(words: readonly string[]): Rule | undefined {
  for (let length = Math.min(words.length, 2 + 2 * fieldsByOption.size); length >= 2; length--) {
    try {
      return parseRule(words.slice(0, length).join(' '));
    } catch {
      // The invalid word is among these.
    }
  }
  return undefined;
}

function portProblems(rule: Rule, problems: Record<string, AnyText>): void {
  const protocol = rule.proto === undefined ? undefined : protocolNumber(rule.proto);
  if (rule.proto !== undefined && protocol === undefined) {
    problems.proto = msg`[firewall.unknownProtocol] unknown protocol '${rule.proto}'. Specify a known name or the protocol number`;
    return;
  }
  for (const field of ['dport', 'sport'] as const) {
    const value = rule[field];
    if (value === undefined) continue;
    const icmp = field === 'dport' ? icmpFamily(rule.proto) : undefined;
    if (icmp) {
      if (!icmpType(icmp, value))
        problems[field] = msg`[firewall.unknownIcmpType] unknown ICMP type '${value}'`;
    } else if (rule.macro === undefined && (protocol === undefined || !hasPorts(protocol))) {
      problems[rule.proto === undefined ? 'proto' : field] =
        msg`[firewall.portsNeedProtocol] ports need one of the protocols tcp, udp, sctp, dccp, udplite`;
    } else addProblem(problems, field, () => parsePorts(value));
  }
  const type = rule['icmp-type'];
  if (type === undefined) return;
  const icmp = icmpFamily(rule.proto);
  if (!icmp)
    problems['icmp-type'] =
      msg`[firewall.icmpTypeNeedsProtocol] an ICMP type requires the protocol icmp or icmpv6`;
  else if (!icmpType(icmp, type))
    problems['icmp-type'] = msg`[firewall.unknownIcmpType] unknown ICMP type '${type}'`;
}

function addProblem(problems: Record<string, AnyText>, field: string, check: () => unknown): void {
  try {
    check();
  } catch (error) {
    problems[field] = textOf(error);
  }
}

/** Returns the IP version of an ICMP protocol, or undefined for other protocols. */
export function icmpFamily(proto: string | undefined): 4 | 6 | undefined {
  const number = proto === undefined ? undefined : protocolNumber(proto);
  return number === 1 ? 4 : number === 58 ? 6 : undefined;
}

/**
 * Converts a port list to nft syntax, so `22,80:90,https` becomes `22`, `80-90` and `443`. Throws on an
 * invalid port.
 */
export function parsePorts(text: string): string[] {
  return text.split(',').map((part) => {
    const [from = '', to, more] = part.split(':');
    const first = port(from);
    if (to === undefined) return String(first);
    const last = port(to);
    if (more !== undefined || last < first)
      throw new RyokanError(
        'parameter',
        msg`[firewall.badPortRange] '${part}' is not a valid port range. Example: 8000:8080`,
      );
    return first === last ? String(first) : `${first}-${last}`;
  });
}

function port(text: string): number {
  const number = /^\d{1,5}$/.test(text) ? Number(text) : servicePort(text);
  if (number === undefined || number > 65_535) {
    throw new RyokanError(
      'parameter',
      msg`[firewall.badPort] '${text}' is not a valid port. Specify a number from 0 to 65535 or the name of a service in /etc/services`,
    );
  }
  return number;
}
