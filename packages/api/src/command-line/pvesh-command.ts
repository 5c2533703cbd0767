/** Formats API requests as `pvesh` commands that a user can paste into Bash. */
import { encodeParams, type Params } from '../client.ts';
import type { Method } from '../method.ts';
import { isSecretParameter } from '../secrets/secrets.ts';
import { shellQuoted } from './shell-quoted.ts';

const verbs = { GET: 'get', POST: 'create', PUT: 'set', DELETE: 'delete' } as const;

/** A terminal acts on pasted control characters even inside quotes, and direction marks can disguise text. */
const invisible = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;
const escaped = (char: string) => (char === '\n' ? '\\n' : encodeURIComponent(char).replaceAll('%', '\\x'));

export function shellWord(word: string): string {
  if (/^[\w@%+=:,./-]+$/.test(word)) return word;
  if (word.search(invisible) < 0) return shellQuoted(word);
  // With `\'`, history expansion would take the rest of the word as unquoted.
  return `$'${word.replaceAll('\\', '\\\\').replaceAll("'", '\\x27').replace(invisible, escaped)}'`;
}

/** A URL with credentials, or a private key that was pasted instead of a public one. */
const embeddedSecret = /:\/\/[^/\s]+@|PRIVATE(?: |%20)KEY/;

export function isSecret(method: Method, name: string, value: string): boolean {
  if (value === '' || (name === 'encryption-key' && value === 'autogen')) return false;
  return isSecretParameter(name, method.params.properties[name]) || embeddedSecret.test(value);
}

/**
 * Returns one line per request, each of which runs only if the previous one succeeds. Secrets are replaced by
 * shell `variables`. The shell refuses a command while its variable is unset, so a placeholder never becomes a
 * password. The text is empty if a value contains NUL, because Bash would silently cut the value off there.
 */
export function pveshCommand(requests: readonly { readonly method: Method; readonly params: object }[]) {
  const variables: string[] = [];
  const values = requests.flatMap(({ params }) => [...encodeParams(params as Params).values()]);
  if (values.some((value) => value.includes('\0'))) return { text: '', variables };
  const placeholder = (name: string) => {
    // Without the prefix, a variable of the user's environment could be sent by accident.
    const base = `SECRET_${name.replace(/\W/g, '_').toUpperCase()}`;
    variables.push(variables.includes(base) ? `${base}_${variables.length + 1}` : base);
    return `"\${${variables.at(-1)}:?}"`;
  };
  const lines = requests.map(({ method, params }) => {
    const fields = encodeParams(params as Params);
    const path = method.path.replace(/\{([^}]+)\}/g, (whole, name: string) => fields.get(name) || whole);
    const options = [...fields].flatMap(([name, value]) => {
      if (method.path.includes(`{${name}}`)) return [];
      const option = shellWord(`--${name}`);
      if (isSecret(method, name, value)) return `${option}=${placeholder(name)}`;
      // As a word of its own, a value with a leading dash could be read as an option.
      return `${option}${value.startsWith('-') ? '=' : ' '}${shellWord(value)}`;
    });
    return ['pvesh', verbs[method.verb], shellWord(path), ...options].join(' ');
  });
  return { text: lines.join(' &&\n'), variables };
}
