/** Turns one row of a roster into a member. */
import { createHash } from 'node:crypto';
import type { RosterField } from '@ryokan/api/display/roster-columns.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type Columns, excerpt, type Row, splitMailbox, writesFamilyFirst } from './row.ts';

export interface RosterMember {
  /** The row in the spreadsheet, counted from 1. */
  readonly row: number;
  /** In lower case and without a realm. It depends on this row alone, so sorting the file does not change it. */
  readonly login: string;
  readonly loginSource: 'login' | 'number' | 'email' | 'name';
  /** Set if the login column names one, as in `ann@pve`. */
  readonly realm?: string;
  /** Empty if the file has no names. */
  readonly name: string;
  readonly number?: string;
  readonly email?: string;
}

const maxLoginLength = 40;
const maxNameLength = 100;
const loginPattern = /^[a-z\d][a-z\d._-]{0,39}$/;
const emailPattern = /^[\w'+~-]+(?:\.[\w'+~-]+)*@[a-zA-Z\d-]+(?:\.[a-zA-Z\d-]+)+$/;

/** Returns the member, or the reason why the row is not one. */
export function memberOf({ number: row, cells }: Row, columns: Columns): RosterMember | Text {
  const value = (field: RosterField) => cells[columns.get(field) ?? -1] ?? '';
  const damage = [...columns.keys()].map((field) => damageOf(row, field, value(field))).find(Boolean);
  if (damage) return damage;
  const [account, mailbox, named] = [
    splitMailbox(value('login')),
    splitMailbox(value('email')),
    splitMailbox(value('name')),
  ];
  const name =
    displayName(named.name ?? value('name'), value('family'), value('given')) ||
    (mailbox.name ?? account.name ?? '');
  if (name.length > maxNameLength)
    return msg`[roster.longName] Row ${row}: the name is longer than ${maxNameLength} characters. Shorten it`;
  const email = mailbox.address.replace(/^-$/, '') || (named.name === undefined ? '' : named.address);
  if (email && (email.length > 254 || !emailPattern.test(email)))
    return msg`[roster.email] Row ${row}: '${excerpt(email)}' is not an email address. Correct it, or empty the cell`;
  // A Japanese input method types a hyphen as a long vowel mark or a minus sign. A number format can add decimals.
  const number = value('number')
    .replace(/[\p{Pd}ー−]/gu, '-')
    .replace(/^(\d+)\.00?$/, '$1');
  const [, given = account.address, realm] =
    /^([^@]+)@(?:([A-Za-z][\w-]+)|[\w.-]+)$/.exec(account.address) ?? [];
  const sources = [
    ['login', given.toLowerCase().replaceAll("'", '')],
    ['number', number.toLowerCase().replaceAll(' ', '').replaceAll('/', '-')],
    ['email', email && toLogin(email.replace(/'|@.*/g, ''), /[^a-z\d._-]+/g)],
    ['name', name && loginOfName(name)],
  ] as const;
  const [loginSource, login] = sources.find(([, text]) => text) ?? [];
  if (!loginSource || !login)
    return msg`[roster.noMember] Row ${row} has no name, student number, login or email address. Add one, or skip the row`;
  if (!loginPattern.test(login))
    return msg`[roster.login] Row ${row}: '${excerpt(given || number)}' cannot be a login. Use up to ${maxLoginLength} letters (a-z), digits, dots, hyphens and underscores, and start with a letter or digit`;
  return {
    row,
    login,
    loginSource,
    name,
    ...(realm && { realm }),
    ...(number && { number }),
    ...(email && { email }),
  };
}

/** Detects values that the spreadsheet destroyed before or while it saved the file. */
function damageOf(row: number, field: RosterField, value: string): Text | undefined {
  if (/^#(?:N\/A|[A-Z/0]+[!?]|#+)$/.test(value))
    return msg`[roster.errorValue] Row ${row} has the spreadsheet error ${excerpt(value)}. Correct the cell`;
  if ((field === 'number' || field === 'login') && /^\d(?:[.,]\d+E\+?|E\+)\d+$/i.test(value))
    return msg`[roster.rounded] Row ${row}: the spreadsheet has rounded a number to ${excerpt(value)}. Format the column as text, and enter the numbers again`;
  if (/[?\ufffd]/.test(value))
    return msg`[roster.lostCharacters] Row ${row}: '${excerpt(value)}' has lost characters. Save the original file with the file type 'CSV UTF-8'`;
  return undefined;
}

function displayName(full: string, family: string, given: string): string {
  // Beside a column for one part, a column 'Name' holds either the other part or both.
  if (full.includes(family) && full.includes(given)) return full;
  const parts = [family || full, given || full];
  return (writesFamilyFirst(parts.join('')) ? parts : parts.reverse()).join(' ').trim();
}

const toLogin = (text: string, separators: RegExp): string =>
  text
    .toLowerCase()
    .replace(separators, '.')
    .replace(/^[._-]+/, '')
    .slice(0, maxLoginLength)
    .replace(/(?<!\.)\.+$/, '');

/** The Latin letters that Unicode does not decompose. */
const asciiSpellings: Readonly<Record<string, string>> = {
  ß: 'ss',
  æ: 'ae',
  œ: 'oe',
  þ: 'th',
  ø: 'o',
  ł: 'l',
  đ: 'd',
  ð: 'd',
  ħ: 'h',
  ı: 'i',
};

/** Stored classes recognize their members by these logins: do not change the derivation. */
function loginOfName(name: string): string {
  const plain = name
    .normalize('NFKD')
    .toLowerCase()
    .replace(/[\u0300-\u036f'’]/g, '')
    .replace(/\P{ASCII}/gu, (letter) => asciiSpellings[letter] ?? letter);
  return (/^\p{ASCII}+$/u.test(plain) && toLogin(plain, /[^a-z\d-]+/g)) || hashedLogin(name);
}

/** Kanji have several readings, so a name that is not in Latin letters gets a hash. */
export function hashedLogin(name: string): string {
  const key = name
    .normalize('NFKC')
    .toLowerCase()
    .replace(/[ ・,]|\p{Variation_Selector}/gu, '');
  // The alphabet has no characters that are confused on paper, and no vowels that could form words.
  const alphabet = '23456789bcdfghjkmnpqrstvwxz';
  const digest = createHash('sha256').update(key).digest();
  return `u${[...digest.subarray(0, 7)].map((byte) => alphabet[byte % alphabet.length]).join('')}`;
}
