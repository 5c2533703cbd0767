/**
 * The format of `docker run --env-file`: one `NAME=value` per line, where quotes and `#` are part of the value. Docker
 * has no values of several lines. Here, such a value is enclosed in quotes, and between double quotes a backslash escapes.
 */

export interface EnvFileEntry {
  /** 1-based. */
  readonly line: number;
  /** `NAME=value`, or whatever else the line has. It is not validated. */
  readonly text: string;
}

const quotedValue = /^(?:"((?:[^"\\]|\\[\s\S])*)"|'([^']*)')/;
const escapes: Readonly<Record<string, string>> = { '"': '"', '\\': '\\', r: '\r', '\n': '' };

/** Returns the quoted value at the start of `text`, if it has several lines and ends with the last of them. */
function readMultiLineValue(text: string): { value: string; lines: number } | undefined {
  const [whole = '', escaped, literal = ''] = quotedValue.exec(text) ?? [];
  if (!whole.includes('\n') || !/^[ \t]*(?:\n|$)/.test(text.slice(whole.length))) return undefined;
  const value = escaped?.replace(/\\([\s\S])/g, (both, char: string) => escapes[char] ?? both) ?? literal;
  return { value, lines: whole.split('\n').length };
}

/** Omits comments and empty lines. Spaces at the end are kept, because they can be part of a password. */
export function parseEnvFile(file: string): EnvFileEntry[] {
  const lines = file.split(/\r?\n/);
  const entries: EnvFileEntry[] = [];
  for (let index = 0; index < lines.length; index++) {
    const text = lines[index]?.trimStart() ?? '';
    if (text === '' || text.startsWith('#')) continue;
    const start = /^[^=]+=(?=["'])/.exec(text)?.[0];
    const quoted =
      start && readMultiLineValue([text.slice(start.length), ...lines.slice(index + 1)].join('\n'));
    entries.push({ line: index + 1, text: quoted ? start + quoted.value : text });
    if (quoted) index += quoted.lines - 1;
  }
  return entries;
}

/** The inverse of `parseEnvFile`. */
export const formatEnvFile = (variables: readonly string[]): string =>
  variables.map(formatVariable).join('\n');

function formatVariable(variable: string): string {
  const start = variable.slice(0, variable.indexOf('=') + 1);
  const value = variable.slice(start.length);
  // A later line could close this quote.
  const opensQuote = /^["']/.test(value) && !quotedValue.test(value);
  if (!opensQuote && !/[\n\r]/.test(value)) return variable;
  const escaped = value.replace(/["\\]/g, '\\$&').replaceAll('\r', '\\r');
  return `${start}"${escaped}${value.includes('\n') ? '' : '\\\n'}"`;
}
