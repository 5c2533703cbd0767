/**
 * Named scalar formats of the public API. A validator returns undefined for a valid value, or else the error
 * message without the `invalid format - ` prefix. The suffix `-list` on a format name allows several values,
 * and `-opt` allows an empty value.
 */

import { isCidr, isIp, isIpv4, isIpv4Netmask, isIpv6 } from '../ip-syntax.ts';
import { type AnyText, msg, type Text } from '../text.ts';

type Check = (text: string) => AnyText | undefined;

/** Returns the error message for a value that is not a valid `what`. */
export const notValid = (what: Text): Text => msg`[format.invalid] value does not look like a valid ${what}`;

/** Creates a validator from a pattern. `what` completes the message "value does not look like a valid …". */
const patternCheck = (what: Text, pattern: RegExp): Check => {
  return (text) => (pattern.test(text) ? undefined : notValid(what));
};

const dnsLabel = '(?:[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?)';
const dnsName = new RegExp(`^${dnsLabel}(?:\\.${dnsLabel})*$`);

const predicateCheck = (what: Text, ok: (text: string) => boolean): Check => {
  return (text) => (ok(text) ? undefined : notValid(what));
};

const tag: Check = (text) =>
  /^[a-zA-Z0-9_][a-zA-Z0-9_\-+.]*$/.test(text)
    ? undefined
    : msg`[format.tagRule] invalid characters in tag '${text.slice(0, 64)}'. Use a-z, 0-9 and _, and after the first character also - + and the period`;

const vmid: Check = (text) =>
  /^[1-9][0-9]{2,8}$/.test(text) ? undefined : notValid(msg`[format.vmId] VM ID`);

const formats = new Map<string, Check>([
  ['pve-vmid', vmid],
  ['pve-node', patternCheck(msg`[format.nodeName] node name`, new RegExp(`^${dnsLabel}$`))],
  [
    'pve-storage-id',
    patternCheck(msg`[format.storageIdentifier] storage identifier`, /^[a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9]$/),
  ],
  [
    'pve-volume-id',
    patternCheck(
      msg`[format.volumeIdentifier] volume identifier`,
      /^[a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9]:.+$/,
    ),
  ],
  [
    'pve-volume-id-or-none',
    patternCheck(
      msg`[format.volumeIdentifier] volume identifier`,
      /^(none|[a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9]:.+)$/,
    ),
  ],
  [
    'pve-volume-id-or-qm-path',
    patternCheck(
      msg`[format.volumeIdentifier] volume identifier`,
      /^(none|cdrom|\/.*|[a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9]:.+)$/,
    ),
  ],
  [
    'storage-pair-list',
    patternCheck(
      msg`[format.storagePairs] list of storages, such as pool or local:pool`,
      /^[a-zA-Z0-9][\w.-]*(:[a-zA-Z][\w.-]*)?([,; ]+[a-zA-Z][\w.-]*(:[a-zA-Z][\w.-]*)?)*$/,
    ),
  ],
  [
    'pve-storage-content',
    patternCheck(
      msg`[format.contentType] content type`,
      /^(images|rootdir|iso|vztmpl|backup|snippets|import|none|vm-vol|vm-state|ct-vol)$/,
    ),
  ],
  [
    'pve-upid',
    patternCheck(
      msg`[format.workerTaskId] worker task ID`,
      /^UPID:[^:\s]+:[0-9A-F]{8}:[0-9A-F]{8,9}:[0-9A-F]{8}:[^:\s]+:[^:\s]*:[^:\s]+:$/,
    ),
  ],
  // Excludes characters that are reserved in user.cfg and in the notation for groups (`@admins`) and tokens
  // (`root@pam!ci`).
  [
    'pve-userid',
    patternCheck(msg`[format.userName] user name`, /^[^\s:/,;!@][^\s:/,;!]*@[A-Za-z][A-Za-z0-9.\-_]+$/),
  ],
  [
    'pve-tokenid',
    patternCheck(
      msg`[format.tokenId] token ID`,
      /^[^\s:/]+@[A-Za-z][A-Za-z0-9.\-_]+![A-Za-z][A-Za-z0-9.\-_]+$/,
    ),
  ],
  ['pve-tokenid-name', patternCheck(msg`[format.tokenName] token name`, /^[A-Za-z][A-Za-z0-9.\-_]+$/)],
  ['pve-groupid', patternCheck(msg`[format.groupName] group name`, /^[A-Za-z0-9.\-_]+$/)],
  ['pve-roleid', patternCheck(msg`[format.roleName] role name`, /^[A-Za-z0-9.\-_]+$/)],
  ['pve-realm', patternCheck(msg`[format.realm] realm`, /^[A-Za-z][A-Za-z0-9.\-_]+$/)],
  [
    'pve-poolid',
    patternCheck(msg`[format.poolName] pool name`, /^[A-Za-z0-9.\-_]+(\/[A-Za-z0-9.\-_]+){0,2}$/),
  ],
  [
    'pve-pool-network',
    patternCheck(
      msg`[format.poolNetwork] network, such as vnet/ZONE/VNET`,
      /^vnet\/[a-zA-Z]\w*\/[a-zA-Z][\w.-]*(\/(\*|[1-9]\d{0,3}))?$/,
    ),
  ],
  ['pve-priv', patternCheck(msg`[format.privilege] privilege`, /^[A-Za-z.]+$/)],
  [
    'email-or-username',
    patternCheck(
      msg`[format.emailOrUser] email address or user name`,
      /^[\w+\-~]+(\.[\w+\-~]+)*(@[a-zA-Z0-9-]+(\.[a-zA-Z0-9-]+)*)?$/,
    ),
  ],
  [
    'pve-day-of-week',
    patternCheck(msg`[format.dayOfWeek] day of the week`, /^(mon|tue|wed|thu|fri|sat|sun)$/),
  ],
  ['pve-configid', patternCheck(msg`[format.configurationId] configuration ID`, /^[a-zA-Z][a-zA-Z0-9_-]+$/)],
  ['pve-bridge-id', patternCheck(msg`[format.bridgeName] bridge name`, /^[a-zA-Z][a-zA-Z0-9_.-]{0,14}$/)],
  [
    'pve-iface',
    patternCheck(
      msg`[format.networkInterfaceName] network interface name`,
      /^[a-zA-Z][a-zA-Z0-9_]{1,20}([:.]\d+)?$/,
    ),
  ],
  ['pve-tag', tag],
  [
    'pve-startup-order',
    patternCheck(
      msg`[format.startupOrder] startup order`,
      /^(order=)?\d+(,up=\d+|,down=\d+)*$|^(up=\d+|down=\d+)(,(order=\d+|up=\d+|down=\d+))*$/,
    ),
  ],
  ['pve-cpuset', patternCheck(msg`[format.cpuSet] CPU set`, /^\d+(-\d+)?(,\d+(-\d+)?)*$/)],
  [
    'mac-addr',
    patternCheck(
      msg`[format.unicastMacAddress] unicast MAC address`,
      /^[0-9a-fA-F][02468aceACE](:[0-9a-fA-F]{2}){5}$/,
    ),
  ],
  ['dns-name', patternCheck(msg`[format.dnsName] DNS name`, dnsName)],
  [
    'email',
    patternCheck(
      msg`[format.emailAddress] email address`,
      /^[\w+\-~]+(\.[\w+\-~]+)*@[a-zA-Z0-9-]+(\.[a-zA-Z0-9-]+)*$/,
    ),
  ],
  ['ipv4', predicateCheck(msg`[format.ipv4Address] IPv4 address`, isIpv4)],
  ['ipv6', predicateCheck(msg`[format.ipv6Address] IPv6 address`, isIpv6)],
  ['ip', predicateCheck(msg`[format.ipAddress] IP address`, isIp)],
  [
    'ipv4mask',
    predicateCheck(
      msg`[format.netmask] netmask`,
      (text) => /^([12]?\d|3[0-2])$/.test(text) || isIpv4Netmask(text),
    ),
  ],
  [
    'pve-vlan-id-or-range',
    predicateCheck(msg`[format.vlanRange] VLAN ID or range of VLAN IDs`, (text) => {
      const [, from, to = from] = /^(\d{1,4})(?:-(\d{1,4}))?$/.exec(text) ?? [];
      return Number(from) >= 1 && Number(from) <= Number(to) && Number(to) <= 4094;
    }),
  ],
  ['address', predicateCheck(msg`[format.address] address`, (text) => isIp(text) || dnsName.test(text))],
  [
    'graphite-path',
    predicateCheck(msg`[format.graphitePath] Graphite path`, (text) =>
      text.split('.').every((part) => /^(?!-)[a-zA-Z0-9-]+(?<!-)$/.test(part)),
    ),
  ],
  ['CIDR', predicateCheck(msg`[format.cidrNetwork] CIDR network`, (text) => isCidr(text))],
  ['CIDRv4', predicateCheck(msg`[format.cidrNetwork] CIDR network`, (text) => isCidr(text, 4))],
  ['CIDRv6', predicateCheck(msg`[format.cidrNetwork] CIDR network`, (text) => isCidr(text, 6))],
  [
    'ipv4-config',
    predicateCheck(
      msg`[format.ipv4NetworkConfiguration] ipv4 network configuration`,
      (text) => text === 'dhcp' || text === 'manual' || isCidr(text, 4),
    ),
  ],
  [
    'ipv6-config',
    predicateCheck(
      msg`[format.ipv6NetworkConfiguration] ipv6 network configuration`,
      (text) => ['dhcp', 'manual', 'auto'].includes(text) || isCidr(text, 6),
    ),
  ],
  ['disk-size', patternCheck(msg`[format.diskSize] disk size`, /^\d+(\.\d+)?[KMGT]?$/)],
  ['urlencoded', patternCheck(msg`[format.urlEncodedString] URL-encoded string`, /^[-%a-zA-Z0-9_.!~*'()]*$/)],
]);

/** Registers a format. Throws if the name is already registered. */
export function defineFormat(name: string, check: Check): void {
  if (formats.has(name)) throw new Error(`format '${name}' is defined twice`);
  formats.set(name, check);
}

/** Splits a `-list` value on commas, semicolons, whitespace and NUL. */
export function splitList(text: string): string[] {
  return text.split(/[,;\s\0]+/).filter((part) => part !== '');
}

/**
 * Returns an error message if `text` does not match the format, otherwise undefined. Unknown formats accept
 * any value.
 */
export function checkFormat(name: string, text: string): AnyText | undefined {
  const check = formats.get(name);
  if (check) return check(text);
  if (name.endsWith('-opt')) return text === '' ? undefined : checkFormat(name.slice(0, -4), text);
  if (name.endsWith('-list')) {
    for (const part of splitList(text)) {
      const problem = checkFormat(name.slice(0, -5), part);
      if (problem !== undefined) return problem;
    }
  }
  return undefined;
}

/** Returns true for the ID of a directory group whose name is not a valid ID. Its comment has the name. */
export const isMappedGroupId = (id: string): boolean => /\.x[0-9a-f]{20}-/.test(id);
