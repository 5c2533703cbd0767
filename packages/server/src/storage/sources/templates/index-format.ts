/**
 * Parses the index of a template catalog, in the format of Proxmox VE's aplinfo.dat. As in Debian control
 * files, it consists of `Key: value` stanzas separated by blank lines, and an indented line continues the
 * previous value.
 */

import { tryParseFileName } from '@ryokan/api/schema/volume-id.ts';
import type { TextsByProperty } from '@ryokan/api/text.ts';
import type { ExpectedChecksum } from '../uploads/checksum.ts';

export interface OfferedTemplate {
  /** File name. */
  readonly template: string;
  readonly package: string;
  readonly version: string;
  readonly type: string;
  readonly os: string;
  readonly section: string;
  /** First line of the description. */
  readonly headline: string;
  readonly description: string;
  readonly texts?: TextsByProperty;
  readonly architecture?: string;
  readonly maintainer?: string;
  readonly infopage?: string;
  /** Path relative to `source`, or an absolute URL. */
  readonly location: string;
  /** URL of the directory that contains the index. */
  readonly source: string;
  readonly md5sum?: string;
  readonly sha512sum?: string;
}

/** Any further entries of a catalog are ignored. */
const maxTemplates = 10_000;

/**
 * Parses an index that was downloaded from `url`. Skips stanzas that do not describe a container template.
 */
export function parseIndex(text: string, url: string): OfferedTemplate[] {
  const source = new URL('.', url).href.replace(/\/$/, '');
  return text
    .replaceAll('\r', '')
    .split(/\n{2,}/)
    .slice(0, maxTemplates)
    .flatMap((stanza) => offer(fields(stanza), source));
}

function fields(stanza: string): Map<string, string> {
  const found = new Map<string, string>();
  let last: string | undefined;
  for (const line of stanza.split('\n')) {
    const [, key, value = ''] = /^([\w-]+):\s*(.*)$/.exec(line) ?? [];
    if (key !== undefined) {
      last = key.toLowerCase();
      found.set(last, value.trim());
    } else if (last !== undefined && /^\s/.test(line)) {
      found.set(last, `${found.get(last)}\n${line.trim() === '.' ? '' : line.trim()}`);
    }
  }
  return found;
}

function offer(given: Map<string, string>, source: string): OfferedTemplate[] {
  const value = (key: string): string => given.get(key) ?? '';
  const location = value('location');
  const template = location.split('/').at(-1) ?? '';
  if (value('package') === '' || !tryParseFileName('vztmpl', template)) return [];
  if (!URL.canParse(location, `${source}/`)) return [];
  const [headline = '', ...rest] = value('description').split('\n');
  const optional = Object.fromEntries(
    ['architecture', 'maintainer', 'infopage', 'md5sum', 'sha512sum']
      .filter((key) => value(key) !== '')
      .map((key) => [key, value(key)]),
  );
  return [
    {
      template,
      location,
      source,
      headline,
      description: rest.join('\n').trim() || headline,
      package: value('package'),
      version: value('version'),
      type: value('type') || 'lxc',
      os: value('os'),
      section: value('section') || 'system',
      ...optional,
    },
  ];
}

export const addressOf = ({ location, source }: OfferedTemplate): string =>
  new URL(location, `${source}/`).href;

/** Returns the strongest checksum that the index lists for the template. */
export function checksumOf({ sha512sum, md5sum }: OfferedTemplate): ExpectedChecksum | undefined {
  if (sha512sum && /^[0-9a-f]{128}$/i.test(sha512sum)) {
    return { algorithm: 'sha512', digest: sha512sum.toLowerCase() };
  }
  if (md5sum && /^[0-9a-f]{32}$/i.test(md5sum)) return { algorithm: 'md5', digest: md5sum.toLowerCase() };
  return undefined;
}
