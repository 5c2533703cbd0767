/** Generates the OpenNebula contextualization script, which is a list of shell variables. */

import { shellQuoted } from '@ryokan/api/command-line/shell-quoted.ts';
import { type CloudInitNetDevice, type CloudInitSettings, splitIpv4Cidr, splitIpv6Cidr } from './settings.ts';

/**
 * Writes the variables that Proxmox VE uses, plus those that current OpenNebula packages and cloud-init
 * expect: METHOD, IP6_METHOD, IP6_PREFIX_LENGTH and IP6_GATEWAY (OpenNebula docs, "Contextualization",
 * "Network section").
 */
export function contextScript(settings: CloudInitSettings): string {
  const { dns, password, sshKeys } = settings;
  const variables: [string, string][] = [['USERNAME', settings.user ?? 'root']];
  if (password !== undefined) {
    variables.push(['CRYPTED_PASSWORD_BASE64', Buffer.from(password).toString('base64')]);
  }
  if (sshKeys.length > 0) variables.push(['SSH_PUBLIC_KEY', sshKeys.join('\n')]);
  variables.push(['SET_HOSTNAME', settings.hostname]);
  if (dns.servers.length > 0) variables.push(['DNS', dns.servers.join(' ')]);
  if (dns.search.length > 0) variables.push(['SEARCH_DOMAIN', dns.search.join(' ')]);
  for (const netDevice of settings.netDevices) variables.push(...netDeviceVariables(netDevice));
  if (settings.netDevices.some(({ ip, ip6 }) => ip !== undefined || ip6 !== undefined)) {
    variables.push(['NETWORK', 'YES']);
  }
  return variables.map(([name, value]) => `${name}=${shellWord(value)}\n`).join('');
}

function netDeviceVariables(netDevice: CloudInitNetDevice): [string, string][] {
  const name = `ETH${netDevice.index}`;
  if (netDevice.ip === undefined && netDevice.ip6 === undefined) return [];
  // The guest identifies the network device by its MAC address.
  const values: Record<string, string | undefined> = {
    MAC: netDevice.mac,
    ...addresses4(netDevice),
    ...addresses6(netDevice),
  };
  if (netDevice.mtu !== undefined && netDevice.mtu !== 1) values.MTU = String(netDevice.mtu);
  return Object.entries(values).flatMap(([key, value]) =>
    value === undefined ? [] : [[`${name}_${key}`, value] as [string, string]],
  );
}

function addresses4({ ip, gateway }: CloudInitNetDevice): Record<string, string | undefined> {
  // Without an explicit `skip`, the guest derives an IP address from the MAC address.
  if (ip === undefined || ip === 'manual') return { METHOD: 'skip' };
  if (ip === 'dhcp') return { DHCP: 'YES', METHOD: 'dhcp' };
  const { address, netmask } = splitIpv4Cidr(ip);
  return { IP: address, MASK: netmask, GATEWAY: gateway };
}

function addresses6({ ip6, mac, gateway6 }: CloudInitNetDevice): Record<string, string | undefined> {
  if (ip6 === undefined) return {};
  if (ip6 === 'manual') return { IP6_METHOD: 'skip' };
  if (ip6 === 'dhcp') return { DHCP6: 'YES', IP6_METHOD: 'dhcp' };
  if (ip6 === 'auto') return { AUTO6: 'YES', IP6_METHOD: 'auto' };
  const { address, prefix } = splitIpv6Cidr(ip6);
  return {
    IP6: address,
    MASK6: prefix,
    IP6_PREFIX_LENGTH: prefix,
    MAC6: mac,
    GATEWAY6: gateway6,
    IP6_GATEWAY: gateway6,
  };
}

/**
 * Quotes a value for the shell if necessary. Uses double quotes unless the value contains characters that are
 * special inside them.
 */
function shellWord(value: string): string {
  if (/^[\w.:/@=+-]+$/.test(value)) return value;
  return /["$`\\!]/.test(value) ? shellQuoted(value) : `"${value}"`;
}
