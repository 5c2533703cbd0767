/** Quotes a word for a POSIX shell. */
export const shellQuoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;
