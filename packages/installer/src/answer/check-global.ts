/** Checks the table `global` of an answer. */

import { existsSync } from 'node:fs';
import { checkField } from '@ryokan/api/check-value.ts';
import { readSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { Format } from '@ryokan/api/schema/types.ts';
import { type Problem, problem } from '../problem.ts';
import type { Answer } from './answer.ts';

const zoneFolder = '/usr/share/zoneinfo';

const isLabel = (label: string): boolean => /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/i.test(label);

export const isDomainName = (name: string): boolean => name.length <= 253 && name.split('.').every(isLabel);

export function* fqdnProblems(fqdn: string): Iterable<Problem> {
  const [host = '', ...domain] = fqdn.split('.');
  if (!isDomainName(fqdn) || domain.length === 0 || /^(?:\d+|localhost)$/i.test(host))
    yield problem(
      'global.fqdn',
      `'${fqdn}' is not a host name with a domain, such as node1.example.com. Use letters, digits and hyphens.`,
      `「${fqdn}」は使えません。node1.example.com のように、英数字とハイフンからなるホスト名とドメインを指定してください。`,
    );
}

export function* globalProblems(global: Answer['global']): Iterable<Problem> {
  const { country, timezone, fqdn, mailto } = global;
  if (!isCountry(country))
    yield problem(
      'global.country',
      `'${country}' is not a two-letter country code, such as jp or us.`,
      `「${country}」は国コードではありません。jp や us のような 2 文字で指定してください。`,
    );
  if (!isTimeZone(timezone))
    yield problem(
      'global.timezone',
      `'${timezone}' is not a time zone, such as Asia/Tokyo or UTC.`,
      `「${timezone}」はタイムゾーンではありません。Asia/Tokyo や UTC のように指定してください。`,
    );
  if (typeof fqdn === 'string') yield* fqdnProblems(fqdn);
  else if (fqdn.domain && !isDomainName(fqdn.domain))
    yield problem(
      'global.fqdn.domain',
      `'${fqdn.domain}' is not a domain, such as example.com.`,
      `「${fqdn.domain}」はドメイン名ではありません。example.com のように指定してください。`,
    );
  if (mailto === '' || checkField(Format('email'), mailto).error !== undefined)
    yield problem(
      'global.mailto',
      `'${mailto}' is not an email address.`,
      `「${mailto}」はメールアドレスではありません。`,
    );
  yield* passwordProblems(global['root-password'], global['root-password-hashed']);
  for (const [index, key] of (global['root-ssh-keys'] ?? []).entries())
    if (!readSshKeys(key).lines?.length)
      yield problem(
        'global.root-ssh-keys',
        `Key ${index + 1} is not a complete OpenSSH public key. Use the single line of a file such as id_ed25519.pub.`,
        `${index + 1} 番目の鍵は完全な OpenSSH の公開鍵ではありません。id_ed25519.pub などの内容を 1 行で指定してください。`,
      );
}

const isCountry = (code: string): boolean =>
  /^[a-z]{2}$/i.test(code) &&
  new Intl.DisplayNames('en', { type: 'region', fallback: 'none' }).of(code.toUpperCase()) !== undefined;

/** The name becomes a file name, whereas Intl also accepts offsets, abbreviations and any letter case. */
function isTimeZone(timeZone: string): boolean {
  if (!/^(?:UTC|[A-Z][a-z]+(?:\/[A-Z][\w+-]*){1,2})$/.test(timeZone)) return false;
  // Debian 13 has dropped former names such as Asia/Calcutta. The installer has the zones of the new system.
  if (existsSync(zoneFolder) && !existsSync(`${zoneFolder}/${timeZone}`)) return false;
  try {
    const known = Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone;
    return known === timeZone || known.toLowerCase() !== timeZone.toLowerCase();
  } catch {
    return false;
  }
}

/** Length of the last field of a hash, by its method. See crypt(5). */
const hashLengths = { 1: 22, 5: 43, 6: 86, 7: 43, y: 43, gy: 43, '2a': 53, '2b': 53, '2y': 53 };

function isCompleteHash(hash: string): boolean {
  const [, method, last = ''] = /^\$(\w+)(?:\$[\w./=]+){1,2}\$([\w./]+)$/.exec(hash) ?? [];
  return Object.entries(hashLengths).some(([name, length]) => name === method && length === last.length);
}

function* passwordProblems(plain: string | undefined, hashed: string | undefined): Iterable<Problem> {
  const field = 'global.root-password';
  if ((plain === undefined) === (hashed === undefined))
    yield problem(
      field,
      "Give exactly one of 'root-password' and 'root-password-hashed'.",
      'root-password と root-password-hashed のどちらか一方を指定してください。',
    );
  if (plain !== undefined && ([...plain].length < 8 || [...plain].length > 64))
    yield problem(
      field,
      'The password must have 8 to 64 characters.',
      'パスワードは 8 文字以上 64 文字以下にしてください。',
    );
  if (plain !== undefined && /\p{Cc}/u.test(plain))
    yield problem(
      field,
      'The password has a line break or another control character. In a file, write a backslash twice.',
      'パスワードに改行などの制御文字があります。ファイルでは、バックスラッシュを 2 つ重ねてください。',
    );
  if (hashed !== undefined && !isCompleteHash(hashed))
    yield problem(
      `${field}-hashed`,
      "Expected a complete password hash, as 'mkpasswd' or 'openssl passwd -6' prints it.",
      'mkpasswd や openssl passwd -6 が出力するパスワードハッシュの全体を指定してください。',
    );
}
