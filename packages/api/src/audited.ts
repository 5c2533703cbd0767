/**
 * Decides how much of each parameter is recorded in the audit log. Auditors can read the log without having
 * permissions on the objects of the logged requests.
 */
import type { TSchema } from '@sinclair/typebox';
import { checkValue } from './check-value.ts';
import { isDeclaredSecret } from './secrets/secrets.ts';

/**
 * How a parameter is recorded:
 * - `hidden`: not at all. For secrets (see secrets/), such as passwords, keys and tickets.
 * - `digest`: as a digest, so that equal values can be recognized. For schemas with `confidential: true`,
 *   such as file contents, guest commands and notes.
 * - `text`: with its value.
 */
export type Audited = 'hidden' | 'digest' | 'text';

/** Free-text parameters whose value belongs in the log, such as names, addresses, filters and comments. */
const plainTexts: ReadonlySet<string> = new Set([
  ...[
    'archive',
    'authid',
    'client-id',
    'oauth2-client-id',
    'comment',
    'comments',
    'comments6',
    'disks',
    'ovs_options',
    'file',
    'filename',
    'firstname',
    'hostname',
    'image',
    'label',
    'lastname',
    'username',
    'vnet',
  ],
  ...[
    'base_dn',
    'bind_dn',
    'filter',
    'group_dn',
    'group_filter',
    'issuer-url',
    'redirect-url',
    'scopes',
    'sync_attributes',
  ],
  ...['author', 'expression', 'match-calendar', 'match-field', 'match-severity', 'server'],
  ...['dest', 'dport', 'icmp-type', 'iface', 'log_ratelimit', 'macro', 'proto', 'source', 'sport'],
  ...['checksum', 'digest', 'force-cpu', 'machine', 'next-id', 'searchdomain', 'stateuri', 'target-digest'],
  ...['is_mountpoint', 'ostemplate', 'path', 'target', 'targetstorage', 'template', 'tmpfilename', 'volume'],
  ...[
    'consent-text',
    'description',
    'from',
    'pci-class-blacklist',
    'ssh-public-keys',
    'sshkeys',
    'type',
    'user',
  ],
  ...['api-path-prefix', 'bucket', 'organization', 'otel-path', 'otel-resource-attributes'],
  ...['alias', 'display-name', 'fingerprint', 'tos_url'],
  ...['dumpdir', 'exclude-path', 'pipe', 'script', 'tmpdir'],
  ...['node-list', 'statusfilter', 'typefilter', 'userfilter'],
  ...['auth-id', 'method', 'path-group', 'search', 'service', 'share'],
  ...['addresses', 'expire', 'guest', 'unmet-options', 'unused-options'],
]);

/**
 * Returns how a parameter is recorded, or undefined for an unclassified free-text parameter. Such a parameter
 * must set `secret` or `confidential` (true or false) in its schema, or be added to `plainTexts`.
 */
export function classifyForAudit(name: string, schema: TSchema): Audited | undefined {
  if (isDeclaredSecret(schema)) return 'hidden';
  if (schema.confidential === true) return 'digest';
  return schema.confidential === false || plainTexts.has(name) || !takesAnyText(schema) ? 'text' : undefined;
}

export const auditedAs = (name: string, schema: TSchema): Audited =>
  classifyForAudit(name, schema) ?? 'digest';

/** A parameter that accepts one of these samples could hold a password. */
const samples = ['Any text, with: "signs" & blanks', 'NAME=any text with blanks'];
const known = new WeakMap<TSchema, boolean>();

function takesAnyText(schema: TSchema): boolean {
  if (schema.type === 'array') return takesAnyText(schema.items as TSchema);
  if (schema.type !== 'string')
    return !['boolean', 'integer', 'number', 'null'].includes(String(schema.type));
  let result = known.get(schema);
  if (result === undefined) {
    result = samples.some((sample) => checkValue(schema, sample).error === undefined);
    known.set(schema, result);
  }
  return result;
}
