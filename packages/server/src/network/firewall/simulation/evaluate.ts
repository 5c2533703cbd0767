/**
 * Evaluates a compiled chain for the first packet of a TCP or UDP connection. It reads the statements that nft gets,
 * so that the order and meaning of the rules are defined only in the compiler.
 */
import { contains, type IpAddress, parseRange } from '@ryokan/api/ip-address.ts';
import type { Verdict } from '../rule.ts';

export interface Packet {
  readonly protocol: 'tcp' | 'udp';
  readonly saddr: IpAddress;
  readonly daddr: IpAddress;
  readonly sport: number;
  readonly dport: number;
  /** The node's interface, in either direction. */
  readonly iface: string;
}

/** Conditions for known or forwarded connections, other protocols, and forged or malformed packets. */
const neverMatches = /^(?:ct state|ct status|meta mark|tcp flags|ether saddr|fib|arp|icmp|icmpv6) /;
const condition = /^([io]ifname|\w+ \w+) (!= )?(\{[^}]*\}|\S+) ?/;

export function evaluateChain(
  statements: readonly string[],
  packet: Packet,
  otherChains: Readonly<Record<string, readonly string[]>> = {},
): { action: Verdict; statement: string } {
  for (const statement of statements) {
    const verdict = /(?:^| )(accept|drop|return|jump refuse|jump (unresolved-\w+))$/.exec(statement);
    if (!verdict || !matchesAll(statement.slice(0, verdict.index), packet)) continue;
    if (verdict[2] !== undefined) {
      if (evaluateChain(otherChains[verdict[2]] ?? [], packet).action === 'DROP')
        return { statement, action: 'DROP' };
      continue;
    }
    if (verdict[1] === 'return') break;
    return {
      statement,
      action: verdict[1] === 'accept' ? 'ACCEPT' : verdict[1] === 'drop' ? 'DROP' : 'REJECT',
    };
  }
  return { action: 'ACCEPT', statement: 'not filtered' };
}

function matchesAll(conditions: string, packet: Packet): boolean {
  if (conditions === '') return true;
  if (neverMatches.test(conditions)) return false;
  const [all = '', field = conditions, negation, values = ''] = condition.exec(conditions) ?? [];
  const isListed = values
    .replace(/[{}" ]/g, '')
    .split(',')
    .some((value) => matches(field, value, packet));
  return isListed === !negation && matchesAll(conditions.slice(all.length), packet);
}

function matches(field: string, value: string, packet: Packet): boolean {
  const [header, name] = field.split(' ');
  if (field === 'iifname' || field === 'oifname') return value === packet.iface;
  if (name === 'protocol') return value === (packet.saddr.family === 4 ? 'ip' : 'ip6');
  if (name === 'l4proto') return [packet.protocol, packet.protocol === 'tcp' ? '6' : '17'].includes(value);
  if (name === 'saddr' || name === 'daddr') {
    const range = parseRange(value);
    return range !== undefined && contains(range, packet[name]);
  }
  if (name !== 'sport' && name !== 'dport')
    throw new Error(`the firewall simulation does not know the condition '${field}'`);
  const [first = 0, last = first] = value.split('-').map(Number);
  return (header === 'th' || header === packet.protocol) && first <= packet[name] && packet[name] <= last;
}
