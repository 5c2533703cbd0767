/** The options that say how a roster file is read. For each that is omitted, the node proposes a value. */
import { Enum, type Static, Type } from '../types.ts';

const Optional = Type.Optional;

export const rosterEncodings = [
  'utf-8',
  'shift_jis',
  'windows-1252',
  'utf-16le',
  'utf-16be',
  'windows-1250',
  'windows-1251',
  'windows-1253',
  'windows-1254',
  'windows-1255',
  'windows-1256',
  'windows-1257',
  'euc-jp',
  'euc-kr',
  'gbk',
  'big5',
] as const;
export type RosterEncoding = (typeof rosterEncodings)[number];

/** The value of a column option that leaves its field empty. */
export const noColumn = 'none';

const column = (content: string) =>
  Optional(
    Type.String({
      minLength: 1,
      maxLength: 200,
      confidential: false,
      description: `Column of the roster with the ${content}: its heading, letter or number, or \`${noColumn}\`.`,
    }),
  );

const rows = (description: string) =>
  Optional(
    Type.String({
      pattern: '\\d{1,5}(?:-\\d{1,5})?(?:,\\d{1,5}(?:-\\d{1,5})?)*',
      maxLength: 20_000,
      description: `${description}, such as 2,7-9.`,
    }),
  );

export const RosterOptions = Type.Object({
  'roster-encoding': Optional(
    Enum(rosterEncodings, { description: 'Encoding of the roster file. By default, it is detected.' }),
  ),
  'roster-sheet': Optional(
    Type.String({
      maxLength: 100,
      confidential: false,
      description: 'Name of the sheet with the members, in a workbook.',
    }),
  ),
  'header-row': Optional(
    Type.Integer({ minimum: 0, description: 'Row of the roster with the headings, or 0 if it has none.' }),
  ),
  'login-column': column('logins'),
  'number-column': column('student numbers'),
  'email-column': column('email addresses'),
  'name-column': column('full names'),
  'family-column': column('family names'),
  'given-column': column('given names'),
  'skip-rows': rows('Rows of the roster that are not members'),
  'keep-rows': rows('Rows of the roster that are members although the preview questions them'),
});
export type RosterOptions = Static<typeof RosterOptions>;
