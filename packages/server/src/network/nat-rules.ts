/** Manages the NAT bridge's nftables table and the per-interface forwarding sysctls. */

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../host/process/exec.ts';
import { loadTables, setOf, sourceNatChain, type Table } from './nft-tables.ts';
import { vnetGroups } from './sdn/runtime/vnet-group.ts';

const tablePrefix = 'ryokan_nat_';

const tableOf = (bridge: string) => `ip ${tablePrefix}${bridge}`;

export interface NatRules {
  readonly bridge: string;
  /** Subnet in CIDR notation, such as `10.77.0.0/24`. */
  readonly subnet: string;
  /**
   * Uplinks on which forwarding is enabled only for this bridge. New connections from these uplinks to other
   * interfaces are dropped, just as they were before forwarding was enabled. DNAT traffic, such as ports
   * published by container engines, still passes. VNets have their own rules.
   */
  readonly guarded: readonly string[];
}

export function natTable({ bridge, subnet, guarded }: NatRules): Table {
  const forward = [
    `iifname "${bridge}" oifname "${bridge}" accept`,
    'ct state established,related accept',
    `iifname "${bridge}" ip saddr != ${subnet} drop`,
    `oifname "${bridge}" ct status dnat accept`,
    `oifname "${bridge}" iifname != "${bridge}" drop`,
    `oifgroup ${setOf(Object.values(vnetGroups))} accept`,
    ...guarded.map(
      (uplink) => `iifname "${uplink}" oifname != "${bridge}" ct state new ct status & dnat == 0 drop`,
    ),
  ];
  return {
    id: tableOf(bridge),
    chains: [sourceNatChain([subnet], [bridge]), ['forward', 'filter hook forward priority filter', forward]],
  };
}

export const removeRules = (bridge: string): Promise<void> => loadTables({ id: tableOf(bridge), chains: [] });

/** Returns true if another node's NAT table exists in this network namespace. */
export async function otherRulesExist(): Promise<boolean> {
  const { stdout } = await run('nft', ['list', 'tables']);
  return stdout.includes(` ${tablePrefix}`);
}

/**
 * Finds forward chains of other programs that drop packets by default, and returns a warning with a remedy
 * for each chain. An accept rule in the NAT table cannot override such a chain, so guests would have no
 * outbound access. iptables-legacy rules are not detected.
 */
export async function forwardingWarnings(bridge: string): Promise<AnyText[]> {
  const { stdout } = await run('nft', ['-j', 'list', 'chains']);
  const listed = JSON.parse(stdout) as { nftables: Array<{ chain?: Chain }> };
  return listed.nftables
    .map((item) => item.chain)
    .filter((chain) => chain?.hook === 'forward' && chain.policy === 'drop' && chain.family !== 'ip6')
    .map(
      (chain) =>
        msg(
          'network.forwardingBlocked',
        )`the firewall table '${`${chain?.family} ${chain?.table}`}' drops forwarded packets by default: guests on ${bridge} reach only this node until it accepts packets from ${bridge}`,
    );
}

/** The fields used from a chain in nft's JSON output. */
interface Chain {
  family: string;
  table: string;
  hook?: string;
  policy?: string;
}

const forwardingSysctlPath = (device: string) => `/proc/sys/net/ipv4/conf/${device}/forwarding`;

/**
 * Returns true if forwarding is enabled on an interface. Pass `all` to check whether the whole host is
 * configured as a router.
 */
export function isForwarding(device: string): boolean {
  return (
    existsSync(forwardingSysctlPath(device)) &&
    readFileSync(forwardingSysctlPath(device), 'utf8').trim() === '1'
  );
}

/** Enables or disables forwarding on an interface. Does nothing if the interface does not exist. */
export function setForwarding(device: string, on: boolean): void {
  if (!existsSync(forwardingSysctlPath(device)) || isForwarding(device) === on) return;
  try {
    writeFileSync(forwardingSysctlPath(device), on ? '1' : '0');
  } catch (cause) {
    throw new ExecError('forwarding', -1, '', `could not be switched on for ${device}: ${String(cause)}`);
  }
}

export function disableIpv6(device: string): void {
  const file = `/proc/sys/net/ipv6/conf/${device}/disable_ipv6`;
  if (existsSync(file)) writeFileSync(file, '1');
}
