/**
 * Pure functions that compile the nosmurfs, tcpflags and protection_synflood options. These drop packets in
 * the node's input chain regardless of the rules.
 */
import { type ChainContext, type ChainInput, isOn, logStatement } from './compile-chain.ts';

type Options = Readonly<Record<string, string>>;

/** Drops packets with a broadcast or multicast source address. Enabled by default. */
export function smurfs(input: ChainInput, chain: ChainContext, options: Options): string[] {
  if (!isOn(options.nosmurfs, true)) return [];
  return [
    // Exempt 0.0.0.0, which the kernel classifies as broadcast but which DHCP clients use as their source.
    'meta protocol ip ip saddr != 0.0.0.0 fib saddr type broadcast',
    'meta protocol ip ip saddr 224.0.0.0/4',
  ].flatMap((match) => dropStatements(input, chain, options.smurf_log_level, match));
}

/** Drops packets with invalid TCP flag combinations. */
export function tcpFlags(input: ChainInput, chain: ChainContext, options: Options): string[] {
  if (!isOn(options.tcpflags, false)) return [];
  return [
    'tcp flags & (fin | syn | rst | psh | ack | urg) == (fin | psh | urg)',
    'tcp flags & (fin | syn | rst | psh | ack | urg) == 0x0',
    'tcp flags & (syn | rst) == (syn | rst)',
    'tcp flags & (fin | syn) == (fin | syn)',
    'tcp sport 0 tcp flags & (fin | syn | rst | ack) == syn',
  ].flatMap((match) => dropStatements(input, chain, options.tcp_flags_log_level, match));
}

/** Limits the rate of new TCP connections per source address. */
export function synFlood(options: Options): string[] {
  if (!isOn(options.protection_synflood, false)) return [];
  const number = (text: string | undefined, fallback: number) => Number(text) || fallback;
  const rate = number(options.protection_synflood_rate, 200);
  const burst = number(options.protection_synflood_burst, 1000);
  return (['ip', 'ip6'] as const).map(
    (family) =>
      `tcp flags & (fin | syn | rst | ack) == syn meter syn-${family} { ${family} saddr limit rate over ${rate}/second burst ${burst} packets } drop`,
  );
}

const dropStatements = (
  input: ChainInput,
  chain: ChainContext,
  level: string | undefined,
  match: string,
): string[] => [...logStatement(input, chain, level, 'DROP', match), `${match} drop`];
