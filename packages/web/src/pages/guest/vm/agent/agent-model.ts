/**
 * Parses QEMU guest agent responses for display. The guest is untrusted, so every response is treated as
 * `unknown` and malformed values are dropped.
 */

import { internalBridge } from '@ryokan/api/methods/network/bridge-order.ts';

type Row = Readonly<Record<string, unknown>>;

const rowsOf = (result: unknown): Row[] =>
  Array.isArray(result)
    ? result.filter((item): item is Row => typeof item === 'object' && item !== null)
    : [];
const rowOf = (result: unknown): Row =>
  typeof result === 'object' && result !== null && !Array.isArray(result) ? (result as Row) : {};
const text = (value: unknown): string | undefined =>
  typeof value === 'string' && value !== '' ? value : undefined;
const number = (value: unknown): number | undefined =>
  typeof value === 'number' && Number.isFinite(value) ? value : undefined;

export interface AgentSystem {
  readonly name: string | undefined;
  readonly kernel: string | undefined;
  readonly machine: string | undefined;
}

/** Parses the result of `guest-get-osinfo`. */
export function systemOf(result: unknown): AgentSystem {
  const row = rowOf(result);
  return {
    name: text(row['pretty-name']) ?? text(row.name) ?? text(row.id),
    kernel: text(row['kernel-release']),
    machine: text(row.machine),
  };
}

/** Parses the result of `guest-get-host-name`. */
export function hostNameOf(result: unknown): string | undefined {
  return text(rowOf(result)['host-name']);
}

/** Returns the agent version from the result of `guest-info`. */
export function agentVersionOf(result: unknown): string | undefined {
  return text(rowOf(result).version);
}

/** Returns true if the result of `guest-info` lists the command as supported and enabled. */
export function agentSupportsCommand(result: unknown, command: string): boolean {
  return rowsOf(rowOf(result).supported_commands).some(
    (entry) => entry.name === command && entry.enabled !== false,
  );
}

export interface AgentFileSystem {
  readonly mountpoint: string;
  readonly type: string;
  readonly device: string;
  /**
   * Used space in bytes. Undefined if the agent does not report it (agents before version 3.0, or file
   * systems without a size).
   */
  readonly used: number | undefined;
  readonly total: number | undefined;
}

/** Parses the result of `guest-get-fsinfo` and sorts it by mount point. */
export function fileSystemsOf(result: unknown): AgentFileSystem[] {
  return rowsOf(result)
    .flatMap((row) => {
      const mountpoint = text(row.mountpoint);
      return mountpoint
        ? [
            {
              mountpoint,
              type: text(row.type) ?? '',
              device: text(row.name) ?? '',
              used: number(row['used-bytes']),
              total: number(row['total-bytes']),
            },
          ]
        : [];
    })
    .sort((a, b) => (a.mountpoint < b.mountpoint ? -1 : 1));
}

export interface AgentUser {
  readonly user: string;
  readonly domain: string | undefined;
  /** Login time in seconds since the epoch. */
  readonly since: number | undefined;
}

/** Returns the logged-in users from the result of `guest-get-users`. */
export function usersOf(result: unknown): AgentUser[] {
  return rowsOf(result).flatMap((row) => {
    const user = text(row.user);
    return user ? [{ user, domain: text(row.domain), since: number(row['login-time']) }] : [];
  });
}

export interface AgentInterface {
  readonly name: string;
  readonly mac: string | undefined;
  /** IP addresses with prefix length, such as `192.0.2.10/24`. */
  readonly addresses: readonly string[];
}

/** Parses the result of `guest-network-get-interfaces`, skipping loopback interfaces. */
export function interfacesOf(result: unknown): AgentInterface[] {
  return rowsOf(result).flatMap((row) => {
    const name = text(row.name);
    if (!name || name === 'lo' || /loopback/i.test(name)) return [];
    const addresses = rowsOf(row['ip-addresses']).flatMap((entry) => {
      const address = text(entry['ip-address']);
      const prefix = number(entry.prefix);
      return address ? [prefix === undefined ? address : `${address}/${prefix}`] : [];
    });
    return [{ name, mac: text(row['hardware-address']), addresses }];
  });
}

export interface AgentAddress {
  readonly name: string;
  readonly address: string;
}

/** Returns the addresses at which other hosts can reach the guest, IPv4 first. */
export function addressesOf(result: unknown): AgentAddress[] {
  return reachableAddresses(
    interfacesOf(result).flatMap((iface) =>
      iface.addresses.map((cidr) => ({ name: iface.name, address: cidr.replace(/\/\d+$/, '') })),
    ),
  );
}

/** Filters out loopback and link-local addresses, and sorts IPv4 first and bridges such as Docker's last. */
export function reachableAddresses(addresses: readonly AgentAddress[]): AgentAddress[] {
  const rankOf = ({ name, address }: AgentAddress) =>
    2 * Number(internalBridge.test(name)) + Number(address.includes(':'));
  return addresses
    .filter((entry) => !/^(127\.|169\.254\.|fe80:|::1$)/i.test(entry.address))
    .sort((a, b) => rankOf(a) - rankOf(b));
}

export type FreezeState = 'frozen' | 'thawed' | 'unknown';

/** Parses the result of `guest-fsfreeze-status`. */
export function freezeStateOf(result: unknown): FreezeState {
  return result === 'frozen' || result === 'thawed' ? result : 'unknown';
}

/**
 * Parses the result of `guest-fstrim` into the number of bytes freed and an error message for each file
 * system that could not be trimmed.
 */
export function parseTrimResult(result: unknown): { freed: number; failed: readonly string[] } {
  const paths = rowsOf(rowOf(result).paths);
  return {
    freed: paths.reduce((sum, entry) => sum + (number(entry.trimmed) ?? 0), 0),
    failed: paths.flatMap((entry) =>
      text(entry.error) ? [`${text(entry.path) ?? '?'}: ${entry.error}`] : [],
    ),
  };
}

/** Returns true if the value of the `agent` config option enables the agent, as in `1` or `enabled=1,…`. */
export function agentEnabled(value: unknown): boolean {
  return /^(?:enabled=)?(?:1|on|yes|true)\b/i.test(String(value ?? ''));
}
