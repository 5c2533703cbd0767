/** Boolean command line options, which can have a value as in Proxmox VE: `--yes`, `--yes 1` or `--yes=0`. */

/** Returns undefined if the word is not a boolean value. */
export function flagValue(word = ''): '0' | '1' | undefined {
  if (/^(1|true|yes|on)$/i.test(word)) return '1';
  return /^(0|false|no|off)$/i.test(word) ? '0' : undefined;
}

/** Rewrites each option in `names` to a bare `--name`, or removes it if its last value is false. */
export function normalizeFlags(words: readonly string[], names: readonly string[]): string[] {
  let result: string[] = [];
  const rest = [...words];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (word === '--') return [...result, word, ...rest];
    const [, name = '', attached] = /^--?([^=]+)(?:=(.*))?$/.exec(word) ?? [];
    const value = flagValue(attached ?? rest[0]);
    if (!names.includes(name) || (attached !== undefined && value === undefined)) {
      result.push(word);
      continue;
    }
    if (attached === undefined && value !== undefined) rest.shift();
    if (value === '0') result = result.filter((earlier) => earlier !== `--${name}`);
    else result.push(`--${name}`);
  }
  return result;
}
