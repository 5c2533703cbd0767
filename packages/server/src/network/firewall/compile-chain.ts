/** Pure functions that compile the options, rules, logging and policy shared by guest and node chains. */
import { firewallLogLevels } from '@ryokan/api/schema/firewall.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Direction, ruleMatches } from './compile-rule.ts';
import { entries, type FirewallDocument } from './document.ts';
import type { ResolvedRule } from './references/resolve.ts';
import { type Verdict, verdicts } from './rule.ts';

/** The part of the compiler input that a single chain needs. */
export interface ChainInput {
  readonly cluster: FirewallDocument;
  /** NFLOG group for logged packets. packet-log.ts listens on it. */
  readonly logGroup: number;
  /** Called with the reason whenever a rule or option does not apply as written. */
  readonly report?: ((problem: AnyText) => void) | undefined;
}

/** Describes a chain and the traffic that it filters. */
export interface ChainContext {
  readonly direction: Direction;
  /** Chain name as shown in the log. */
  readonly name: string;
  /** VMID of the guest, or 0 for the node itself. */
  readonly vmid: number;
  /** nft statement that implements REJECT in this chain. */
  readonly refuse: string;
  /** nft statement that replaces the action of a rule that fails closed. */
  readonly fallbackVerdict?: string | undefined;
  /**
   * Returns the match expression for a rule's interface, `''` if none is needed, or undefined if the rule
   * does not apply to this chain.
   */
  interfaceMatch(iface: string): string | undefined;
}

/** Returns the [OPTIONS] values by name. If an option is repeated, the last value wins. */
export function optionsOf(document: FirewallDocument): Record<string, string> {
  return Object.fromEntries(entries(document, 'options').map(({ key, value }) => [key, value]));
}

/**
 * Parses a boolean option. Numbers above 1 count as true, because some clients enable the firewall in two
 * steps and store a timestamp in the option.
 */
export const isOn = (value: string | undefined, fallback: boolean): boolean =>
  value === undefined ? fallback : /^(0*[1-9]\d*|on|yes|true)$/i.test(value);

/**
 * Returns the `enable` option of the datacenter or a guest. If it is off, none of the rules at that level
 * apply.
 */
export function isEnabled(document: FirewallDocument): boolean {
  return isOn(optionsOf(document).enable, false);
}

/** Compiles those of the rules that apply to one chain. */
export function ruleStatements(
  input: ChainInput,
  chain: ChainContext,
  rules: readonly ResolvedRule[],
): string[] {
  return rules.flatMap(({ rule, names, fallback }) => {
    const prefix = rule.iface === undefined ? '' : chain.interfaceMatch(rule.iface);
    if (prefix === undefined || rule.type !== chain.direction) return [];
    const action = (fallback && chain.fallbackVerdict) || verdict(chain, rule.action);
    return ruleMatches(rule, names).flatMap((found) => {
      const match = `${prefix} ${found}`.trim();
      return [...logStatement(input, chain, rule.log, rule.action, match), `${match} ${action}`.trim()];
    });
  });
}

export interface Policy {
  /** Raw value of the policy option. */
  readonly configured: string | undefined;
  readonly fallback: Verdict;
  readonly log: string | undefined;
}

/**
 * Returns the statements for packets that match no rule. An unknown policy is reported and replaced by the
 * default.
 */
export function policyStatements(
  input: ChainInput,
  chain: ChainContext,
  { configured, fallback, log }: Policy,
  where: string,
): string[] {
  const valid = verdicts.find((candidate) => candidate === configured);
  if (configured !== undefined && valid === undefined) {
    const option = `policy_${chain.direction}`;
    input.report?.(
      msg`[firewall.invalidPolicy] ${where}: ${option} is '${configured}', which is not one of ${verdicts.join(', ')}; using ${fallback}`,
    );
  }
  const action = valid ?? fallback;
  return [
    ...(action === 'ACCEPT' ? [] : logStatement(input, chain, log, `policy ${action}`, '')),
    verdict(chain, action),
  ];
}

export function verdict(chain: ChainContext, action: string): string {
  return action === 'ACCEPT' ? 'accept' : action === 'REJECT' ? chain.refuse : 'drop';
}

/** Returns the syslog number of a log level. `nolog` is not a syslog level. */
const levelNumber = (level: string): number => (firewallLogLevels as readonly string[]).indexOf(level);

/**
 * Returns the log statement for a match, if logging is enabled. The log prefix, such as
 * `:100:6:tap100i0-in: DROP: `, contains the VMID, log level, chain and reason.
 */
export function logStatement(
  input: ChainInput,
  { vmid, name }: Pick<ChainContext, 'vmid' | 'name'>,
  level: string | undefined,
  what: string,
  match: string,
): string[] {
  if (level === undefined || level === '' || level === 'nolog') return [];
  const prefix = JSON.stringify(`:${vmid}:${levelNumber(level)}:${name}: ${what}: `);
  return [
    `${match} ${rateLimit(input.cluster)}log prefix ${prefix} group ${input.logGroup} snaplen 128`.trim(),
  ];
}

/** Compiles the datacenter's `log_ratelimit` option, which defaults to `enable=1,rate=1/second,burst=5`. */
function rateLimit(cluster: FirewallDocument): string {
  const text = optionsOf(cluster).log_ratelimit ?? '1';
  const value = (key: string) => new RegExp(`(?:^|,)${key}=([^,]+)`).exec(text)?.[1];
  if (!isOn(value('enable') ?? /^[^,=]+/.exec(text)?.[0], true)) return '';
  const rate = value('rate') ?? '1/second';
  return `limit rate ${/^\d+\/(second|minute|hour|day)$/.test(rate) ? rate : '1/second'} burst ${Number(value('burst') ?? 5) || 5} packets `;
}
