/** Pure functions that list the cloud-init options of a guest and parse and serialize their values. */

import { parsePropertyString, propertyStringFields } from '@ryokan/api/schema/property-string.ts';
import { qemuConfigFields } from '@ryokan/api/schema/qemu-config.ts';
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';
import type { PlainKey } from '../../../../i18n/index.ts';
import { type ConfigEntry, deviceGroup } from '../../config/config-model.ts';
import type { DialogTarget } from '../../config/dialog-target.ts';

export interface CloudInitFormProps {
  readonly row: CloudInitRow;
  readonly title: string;
  readonly value: string | undefined;
  readonly target: DialogTarget;
  readonly onClose: () => void;
}

export type CloudInitKind = 'text' | 'password' | 'keys' | 'flag' | 'addresses' | 'form' | 'files';

export interface CloudInitRow {
  readonly key: string;
  readonly kind: CloudInitKind;
  /** Undefined for `ipconfigN`, whose label is derived from the network device. */
  readonly label: PlainKey | undefined;
  readonly help?: PlainKey;
}

const before: readonly CloudInitRow[] = [
  { key: 'ciuser', kind: 'text', label: 'column.user', help: 'cloudinit.userHelp' },
  { key: 'cipassword', kind: 'password', label: 'login.password' },
  { key: 'sshkeys', kind: 'keys', label: 'cloudinit.keys' },
];
const after: readonly CloudInitRow[] = [
  { key: 'nameserver', kind: 'text', label: 'word.dnsServers', help: 'cloudinit.dnsHelp' },
  { key: 'searchdomain', kind: 'text', label: 'cloudinit.searchdomain', help: 'cloudinit.dnsHelp' },
  { key: 'ciupgrade', kind: 'flag', label: 'cloudinit.upgrade', help: 'cloudinit.upgradeHelp' },
  { key: 'citype', kind: 'form', label: 'cloudinit.type' },
  { key: 'cicustom', kind: 'files', label: 'cloudinit.files' },
];

/**
 * Returns the table rows in display order: user, password, SSH keys, the addresses of each network device,
 * then the remaining options.
 */
export function cloudInitRows(entries: ReadonlyMap<string, ConfigEntry>): CloudInitRow[] {
  const netDevices = [...entries.keys()]
    .flatMap((key) => /^(?:net|ipconfig)(\d+)$/.exec(key)?.[1] ?? [])
    .map(Number);
  const numbers = [...new Set(netDevices)].sort((a, b) => a - b);
  return [
    ...before,
    ...numbers.map((number) => ({
      key: `ipconfig${number}`,
      kind: 'addresses' as const,
      label: undefined,
    })),
    ...after,
  ];
}

/** Returns the config key of the cloud-init drive, if there is one. */
export function cloudInitDrive(entries: ReadonlyMap<string, ConfigEntry>): string | undefined {
  for (const entry of entries.values()) {
    if (deviceGroup(entry.key, entry.value ?? entry.pending ?? '') === 'cloudinit') return entry.key;
  }
  return undefined;
}

export type Mode4 = 'none' | 'dhcp' | 'static';
export type Mode6 = Mode4 | 'auto';

export interface Addresses {
  readonly mode4: Mode4;
  readonly ip: string;
  readonly gw: string;
  readonly mode6: Mode6;
  readonly ip6: string;
  readonly gw6: string;
}

function fieldsOf(key: string): TObject {
  const schema = (qemuConfigFields as Record<string, TSchema>)[key];
  const fields = schema && propertyStringFields(schema);
  if (!fields) throw new Error(`${key} is no property string`);
  return fields as TObject;
}

export function readAddresses(text: string | undefined): Addresses {
  let found: Readonly<Record<string, unknown>> = {};
  try {
    found = parsePropertyString(fieldsOf('ipconfig0'), text ?? '') as typeof found;
  } catch {
    // Start with an empty form if the value cannot be parsed. The table still shows the raw text.
  }
  const stringField = (key: string) => (typeof found[key] === 'string' ? (found[key] as string) : '');
  const mode = (value: string): Mode6 =>
    value === '' || value === 'manual' ? 'none' : value === 'dhcp' || value === 'auto' ? value : 'static';
  const [mode4, mode6] = [mode(stringField('ip')), mode(stringField('ip6'))];
  return {
    mode4: mode4 === 'auto' ? 'none' : mode4,
    ip: mode4 === 'static' ? stringField('ip') : '',
    gw: stringField('gw'),
    mode6,
    ip6: mode6 === 'static' ? stringField('ip6') : '',
    gw6: stringField('gw6'),
  };
}

/**
 * Serializes the addresses as an `ipconfigN` value. Returns an empty string if neither IPv4 nor IPv6 is
 * configured.
 */
export function writeAddresses(addresses: Addresses): string {
  const { mode4, mode6 } = addresses;
  const parts: string[] = [];
  if (mode4 !== 'none') parts.push(`ip=${mode4 === 'static' ? addresses.ip.trim() : mode4}`);
  if (mode4 === 'static' && addresses.gw.trim()) parts.push(`gw=${addresses.gw.trim()}`);
  if (mode6 !== 'none') parts.push(`ip6=${mode6 === 'static' ? addresses.ip6.trim() : mode6}`);
  if (mode6 === 'static' && addresses.gw6.trim()) parts.push(`gw6=${addresses.gw6.trim()}`);
  return parts.join(',');
}

export const hasPrefixLength = (address: string): boolean => /^\S+\/\d+$/.test(address.trim());

/** Returns true if every static address has a prefix length. All other validation is left to the schema. */
export function addressesReady(addresses: Addresses): boolean {
  const good = (mode: Mode6, ip: string) => mode !== 'static' || hasPrefixLength(ip);
  return good(addresses.mode4, addresses.ip) && good(addresses.mode6, addresses.ip6);
}

/** Decodes the SSH keys, which the config stores URL-encoded, one per line. */
export function readKeys(text: string | undefined): string {
  try {
    return decodeURIComponent((text ?? '').replaceAll('+', '%2B')).trim();
  } catch {
    return text ?? '';
  }
}

export function writeKeys(text: string): string {
  const lines = text.split('\n').map((line) => line.trim());
  return encodeURIComponent(lines.filter(Boolean).join('\n'));
}

/** Returns a label for each SSH key. The label is the key's comment, or else its type and last characters. */
export function keyNames(text: string): string[] {
  return text
    .split('\n')
    .filter((line) => line.trim() !== '' && !line.trim().startsWith('#'))
    .map((line) => {
      const [kind = '', body = '', ...comment] = line.trim().split(/\s+/);
      return comment.join(' ') || `${kind} …${body.slice(-8)}`;
    });
}

export const fileKinds = ['user', 'network', 'meta', 'vendor'] as const;
export type FileKind = (typeof fileKinds)[number];
export type Files = Readonly<Partial<Record<FileKind, string>>>;

export function readFiles(text: string | undefined): Files {
  try {
    return parsePropertyString(fieldsOf('cicustom'), text ?? '') as Files;
  } catch {
    return {};
  }
}

export function writeFiles(files: Files): string {
  return fileKinds
    .filter((kind) => files[kind])
    .map((kind) => `${kind}=${files[kind]}`)
    .join(',');
}
