/**
 * Parses SSH public keys in the `authorized_keys` format of sshd(8) and in the RFC 4716 block format that
 * PuTTYgen saves. sshd skips a line that it cannot read, which would leave a new guest without a login.
 */
import { ParameterError } from '../errors.ts';
import { msg, type Text } from '../text.ts';

export type SshKeys =
  | { readonly lines: readonly string[]; readonly problem?: undefined }
  | { readonly lines?: undefined; readonly problem: Text };

/**
 * Converts `text` to `authorized_keys` lines, one per key and without comment lines. Returns an error message instead if
 * sshd could not use every key.
 */
export function readSshKeys(text: string): SshKeys {
  if (text.includes('PuTTY-User-Key-File-'))
    return {
      problem: msg`[sshKeys.putty] this is a private key of PuTTY (.ppk); load it in PuTTYgen and copy the public key that it shows for authorized_keys`,
    };
  if (hasPrivateKey(text)) {
    return {
      problem: msg`[sshKeys.private] this is a private key; enter the public key, which starts with its type, such as ssh-ed25519. If others could read the private key, replace the key pair`,
    };
  }
  const plain = text
    .replace(/\r\n?/g, '\n')
    // Editors add a byte order mark, and mail programs add indentation.
    .split('\n')
    .map((line) => line.trim())
    .join('\n')
    .replace(
      /^---- BEGIN SSH2 PUBLIC KEY ----$(.*?)^---- END SSH2 PUBLIC KEY ----$/gms,
      (_block, body: string) => rfc4716BlockToLine(body),
    );
  const lines = plain
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  const joinedIndex = lines.findIndex((line) => !line.startsWith('#') && firstKeyOf(line) !== line);
  // Splitting could turn the options of the second key, which restrict it, into the comment of the first.
  if (joinedIndex >= 0)
    return {
      problem: msg`[sshKeys.joined] line ${String(joinedIndex + 1)} has more than one key; enter each key on its own line`,
    };
  const invalidIndex = lines.findIndex((line) => !line.startsWith('#') && !isSshKey(line));
  if (invalidIndex < 0) {
    const keys = lines.filter((line) => !line.startsWith('#'));
    const problem = keys.map((key, index) => sshKeyProblem(key, String(index + 1))).find(Boolean);
    return problem ? { problem } : { lines: keys };
  }
  const before = lines[invalidIndex - 1] ?? '';
  if (
    isSshKey(before) &&
    sshKeyParts(before).comment === '' &&
    /^[\w+/]{16,}=*(?:\s|$)/.test(lines[invalidIndex] ?? '')
  )
    return {
      problem: msg`[sshKeys.wrapped] the key in line ${String(invalidIndex)} contains a line break; enter each key on one line`,
    };
  return {
    problem: msg`[sshKeys.noKey] line ${String(invalidIndex + 1)} is not an SSH public key; enter one key per line, such as 'ssh-ed25519 AAAA… name'`,
  };
}

/** Recognizes the formats of OpenSSH, PEM, ssh.com and PuTTY, also if they are URL-encoded. */
export const hasPrivateKey = (text: string): boolean =>
  /PRIVATE KEY ?----|PuTTY-User-Key-File-\d/.test(text.replace(/%20|\+/g, ' '));

/** Returns the keys in a request parameter. Throws `ParameterError` if the text is invalid. */
export function requireSshKeys(parameter: string, text: string): readonly string[] {
  const { lines, problem } = readSshKeys(text);
  if (problem) throw new ParameterError({ [parameter]: problem });
  return lines;
}

/**
 * Returns the value to store for the URL-encoded option `sshkeys` of a VM. Plain lines keep their encoding and their final
 * line break, because clients such as Terraform compare the stored value with theirs.
 */
export function normalizeSshKeysOption(encoded: string): string {
  let text: string;
  try {
    text = decodeURIComponent(encoded);
  } catch {
    throw new ParameterError({ sshkeys: msg`[sshKeys.encoding] the keys are not URL-encoded UTF-8` });
  }
  const keys = requireSshKeys('sshkeys', text).join('\n');
  return text.replace(/(?<!\n)\n+$/, '') === keys ? encoded : encodeURIComponent(keys);
}

/** The sshd(8) key format: `[options] type base64 [comment]`. */
const keyLine =
  /(?:^|\s)((?:ssh-(?:rsa|dss|ed25519)|ecdsa-sha2-nistp\d+|sk-[a-z0-9-]+@openssh\.com)(?:-cert-v01@openssh\.com)?)\s+(AAAA[0-9A-Za-z+/]*=*)(?:\s(.*)|$)/;

export const isSshKey = (line: string): boolean => keyLine.test(line);

/** Splits an `authorized_keys` line. All parts are empty if the line has no key. */
export function sshKeyParts(line: string): { type: string; data: string; comment: string } {
  const [, type = '', data = '', comment = ''] = keyLine.exec(line) ?? [];
  return { type, data, comment: comment.trim() };
}

/** See AUTHORIZED_KEYS FILE FORMAT in sshd(8). */
const option =
  /(?:restrict|cert-authority|(?:no-)?(?:(?:agent|port|x11)-forwarding|pty|user-rc|(?:touch|verify)-required)|(?:command|environment|expiry-time|from|permitlisten|permitopen|principals|tunnel)="(?:\\"|\\(?!")|[^"\\])*")/
    .source;
const options = new RegExp(`^${option}(?:,${option})*,?[ \\t]+`, 'i');

const keyStart = /(?:(?:sk-)?(?:ssh|ecdsa)-[a-z\d@.-]{3,50})\s+AAAA/g;

/** Cuts off a second key, which sshd takes as part of the comment. */
function firstKeyOf(line: string): string {
  const key = line.replace(options, '');
  const [, second] = key.matchAll(keyStart);
  return second ? line.slice(0, line.length - key.length + second.index) : line;
}

/** Returns why sshd cannot use an `authorized_keys` line. `number` names the key in the message. */
function sshKeyProblem(line: string, number: string): Text | undefined {
  const key = line.replace(options, '');
  const { type, data } = sshKeyParts(key);
  if (type === '' || !key.startsWith(type))
    return msg`[sshKeys.badOptions] key ${number} starts with text that is not an option of OpenSSH; remove everything before its type, such as ssh-ed25519`;
  const { fields, surplus } = readFields(data, layoutOf(type));
  if (fields[0] !== undefined && fields[0] !== type)
    return msg`[sshKeys.otherType] the data of key ${number} is not of the type ${type}; copy the whole key again`;
  if (surplus === undefined)
    return msg`[sshKeys.incomplete] key ${number} is incomplete; copy the whole key again`;
  if (surplus > 0 || (type === 'ssh-ed25519' && fields[1]?.length !== 32))
    return msg`[sshKeys.damaged] key ${number} is damaged; copy the whole key again`;
  if (type === 'ssh-rsa' && (fields[2]?.length ?? 0) <= 1024 / 8)
    return msg`[sshKeys.tooShort] key ${number} has fewer than 1024 bits, which OpenSSH refuses; create a new key`;
  return undefined;
}

/** A number is a field of that many bytes, and `string` a field that starts with its length (RFC 4251, 5). */
type Field = number | 'string';
const strings = (count: number): Field[] => Array<Field>(count).fill('string');

/** See RFC 4253, 5656 and 8709, and PROTOCOL.u2f and PROTOCOL.certkeys of OpenSSH. */
function layoutOf(type: string): Field[] {
  const ofAlgorithm = type.includes('ed25519') ? 1 : type.includes('dss') ? 4 : 2;
  const key = strings(1 + ofAlgorithm + (type.startsWith('sk-') ? 1 : 0));
  return type.includes('-cert-') ? ['string', ...key, 12, ...strings(2), 16, ...strings(5)] : key;
}

/** `surplus` is the number of bytes after the last field, and is undefined if the data ends before that. */
function readFields(base64: string, layout: readonly Field[]): { fields: string[]; surplus?: number } {
  const fields: string[] = [];
  if (!/^[A-Za-z0-9+/]*={0,2}$/.test(base64) || base64.length % 4 !== 0) return { fields };
  const bytes = atob(base64);
  let offset = 0;
  for (const field of layout) {
    const start = field === 'string' ? offset + 4 : offset;
    const length =
      field === 'string'
        ? [...bytes.slice(offset, start)].reduce((sum, byte) => sum * 256 + byte.charCodeAt(0), 0)
        : field;
    offset = start + length;
    if (offset > bytes.length) return { fields };
    fields.push(bytes.slice(start, offset));
  }
  return { fields, surplus: bytes.length - offset };
}

/**
 * Converts the body of an RFC 4716 block to an `authorized_keys` line. The body consists of `Name: value`
 * headers, which can be continued with a backslash, followed by the key. The key type is read from the first
 * field of the key data.
 */
function rfc4716BlockToLine(body: string): string {
  const joined = body.replace(/\\\s*\n/g, '');
  const comment = /^Comment:\s*"?(.*?)"?\s*$/im.exec(joined)?.[1] ?? '';
  const key = joined
    .split('\n')
    .filter((line) => !line.includes(':'))
    .join('')
    .replace(/\s/g, '');
  return [typeOfKey(key), key, comment].filter((part) => part !== '').join(' ');
}

function typeOfKey(key: string): string {
  try {
    const bytes = atob(key.slice(0, 64));
    return bytes.slice(4, 4 + bytes.charCodeAt(3));
  } catch {
    return '';
  }
}

/**
 * Adds `keys` to the URL-encoded option `sshkeys` of a VM. Returns undefined if the option has all of them. Lines that sshd
 * cannot use are left out, because the option would be refused with them.
 */
export function mergeSshKeys(option: string | undefined, keys: readonly string[]): string | undefined {
  const present = new Set(
    decodeURIComponent(option ?? '')
      .split('\n')
      .flatMap((line) => readSshKeys(firstKeyOf(line)).lines ?? []),
  );
  const merged = new Set([...present, ...keys]);
  return merged.size > present.size ? encodeURIComponent([...merged].join('\n')) : undefined;
}
