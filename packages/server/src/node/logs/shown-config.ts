/**
 * Decides which config documents the report and the timeline show, to whom, and which parts of them are
 * hidden. A document whose declaration lacks `shown` is never shown.
 */
import { isDeclaredSecret } from '@ryokan/api/secrets/secrets.ts';
import type { Caller } from '../../access/caller.ts';
import { catalog, identifyDocument } from '../../config-store/catalog/catalog.ts';
import { secretGuestFields } from '../../guests/core/config/config-secrets.ts';

export type Reader = Pick<Caller, 'user' | 'can' | 'canEverywhere'>;

const hidden = '***';

/** Returns the guest that a document belongs to. */
export function guestOfDocument(path: string): number | undefined {
  return identifyDocument(path).vmid;
}

export function maySeeDocument(reader: Reader, path: string): boolean {
  const { kind, vmid, node } = identifyDocument(path);
  if (!kind?.shown || kind.secret) return false;
  const { to, everywhere } = kind.shown;
  if (everywhere) return reader.canEverywhere(to);
  if (vmid !== undefined) return reader.can(`/vms/${vmid}`, to);
  return reader.can(node === undefined ? '/' : `/nodes/${node}`, to);
}

/** Options whose value is free text or a command line. */
const freeTextKey =
  /^(?:description|comments?|notes(?:-template)?|consent-text|sshkeys|boot-test-.*|lxc\.(?:environment|hook|(?:init|execute)\.cmd).*|(?:pre-|post-)?(?:up|down))$/;
const secretWord = 'pass(?:word|wd|phrase)?|secret|token|psk|keyring|key|credentials?';
const secretKey = new RegExp(`(?:${secretWord})\\d*$`, 'i');
const secretMember = new RegExp(`(${secretWord})\\d*=.*`, 'gi');

/** Hides the credentials in URLs, and everything from a member such as `password=` to the end of the line. */
export const withoutCredentials = (text: string): string =>
  text
    .replace(/:\/\/\S+@/g, `://${hidden}@`)
    .replace(/=iscsi:\S+@/g, `=iscsi:${hidden}@`)
    .replace(/(:\/\/[^\s?]+\?)\S+/g, `$1${hidden}`)
    .replace(secretMember, `$1=${hidden}`);

/** Returns a line of a config file without its secrets and comments. */
export function shownLine(path: string, line: string): string {
  if (/^\s*#/.test(line)) return `#${hidden}`;
  if (path === catalog.users.path()) return shownAccessLine(line);
  const [, start = '', key = ''] = /^(\s*([\w.-]+)(?:\s*[:=]\s*|\s+))\S/.exec(line) ?? [];
  const isOption = /^\s/.test(line);
  if (
    isDeclaredSecret(secretGuestFields[key]) ||
    freeTextKey.test(key) ||
    secretKey.test(key) ||
    (isOption && key !== '' && identifyDocument(path).kind?.shown?.namesOnly)
  )
    return `${start}${hidden}`;
  const shown = withoutCredentials(line);
  return (path.startsWith('/etc/apt/') ? withoutRepositoryPaths(shown) : shown)
    .replace(/#.*/, `#${hidden}`)
    .replace(/\bdescription=[^,]*/, `description=${hidden}`);
}

/** Number of leading fields that are shown. The others are names, comments and second-factor keys. */
const shownAccessFields: ReadonlyMap<string, number> = new Map([
  ['user', 4],
  ['token', 4],
  ['group', 3],
  ['role', 3],
  ['acl', 5],
]);

function shownAccessLine(line: string): string {
  const fields = line.split(':');
  const [kind = '', id, , ...members] = fields;
  if (kind === 'pool') return [kind, id, hidden, ...members].join(':');
  const count = shownAccessFields.get(kind) ?? 0;
  return [...fields.slice(0, count), ...(fields.slice(count).some(Boolean) ? [hidden] : [])].join(':');
}

/** Returns a whole config file without its secrets and comments. */
export const shownText = (path: string, text: string): string =>
  (path.startsWith('/etc/network/') ? joinContinuedLines(text) : text)
    .split('\n')
    .filter((line) => !/^\s*#/.test(line))
    .map((line) => shownLine(path, line))
    .join('\n');

/** In interfaces(5), a backslash at the end of a line continues its option on the next line. */
const joinContinuedLines = (text: string): string => text.replace(/\\[ \t\r]*\n/g, ' ');

/** Private repositories put their access token into the path, so only the usual paths of distributions are shown. */
const withoutRepositoryPaths = (line: string): string =>
  line.replace(/(:\/\/[^\s/]+\/)(\S+)/g, (url, origin: string, path: string) =>
    /^(?:debian(?:-security|\/pve)?|ubuntu)\/?$/.test(path) ? url : `${origin}${hidden}`,
  );
