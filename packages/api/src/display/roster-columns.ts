/** The fields and column names of a roster. They are apart from its schema, which the CLI must not load. */

export const rosterFields = ['login', 'number', 'email', 'name', 'family', 'given'] as const;
export type RosterField = (typeof rosterFields)[number];

/** Returns the name that a spreadsheet gives the column, which is counted from 1. */
export const columnLetter = (column: number): string =>
  (column > 26 ? columnLetter(Math.floor((column - 1) / 26)) : '') +
  String.fromCharCode(65 + ((column - 1) % 26));
