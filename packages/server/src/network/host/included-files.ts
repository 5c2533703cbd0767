/** Resolves the `source` and `source-directory` stanzas of /etc/network/interfaces. */
import { readdirSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { readTextIfPresent } from '../../host/files.ts';
import { systemFile } from '../../host/system-files.ts';
import { InterfacesFile, type ListStanza } from '../interfaces-file.ts';

export const sourceStanzas = (file: InterfacesFile): ListStanza[] =>
  file
    .stanzas()
    .filter((stanza) => stanza.kind === 'list')
    .filter(({ keyword }) => keyword.startsWith('source'));

/** Names that `source-directory` includes. It skips others, such as `eth0.bak`. See interfaces(5). */
const directoryEntryName = /^[\w-]+$/;

/**
 * Returns the absolute patterns that include the same files as a stanza. A directory with files that
 * `source-directory` skips is listed file by file, so that those stay inactive.
 */
export function sourcePatterns({ keyword, words }: ListStanza, base = '/etc/network'): string[] {
  return words.flatMap((word) => {
    const path = resolve(base, word);
    if (keyword === 'source') return [path];
    const all = expandGlob(join(path, '*'));
    const included = all.filter((file) => directoryEntryName.test(basename(file)));
    if (included.length === all.length) return [join(path, '*')];
    // ifupdown2 accepts a pattern that matches nothing only if it contains `*`.
    return included.length > 0 ? included : [join(path, '*.interfaces')];
  });
}

/** Returns the files that `file` includes, directly or through other files, keyed by path. It omits those in `except`. */
export function includedFiles(
  file: InterfacesFile,
  except: readonly string[] = [],
): Map<string, InterfacesFile> {
  const found = new Map<string, InterfacesFile>();
  const visit = (including: InterfacesFile, base?: string) => {
    const patterns = sourceStanzas(including).flatMap((stanza) => sourcePatterns(stanza, base));
    for (const path of patterns.flatMap(expandGlob)) {
      if (found.has(onHost(path)) || except.includes(onHost(path))) continue;
      const included = InterfacesFile.parse(readTextIfPresent(onHost(path)) ?? '');
      found.set(onHost(path), included);
      visit(included, dirname(path));
    }
  };
  visit(file);
  return found;
}

const onHost = (path: string): string =>
  path.startsWith('/etc/') ? systemFile(path.slice('/etc/'.length)) : path;

/** Expands a pattern with `*` and `?` in its last component to the matching files. */
function expandGlob(pattern: string): string[] {
  if (!/[*?]/.test(pattern)) return [pattern];
  const escaped = basename(pattern).replace(/[.+^${}()|[\]\\]/g, '\\$&');
  const matcher = new RegExp(`^${escaped.replaceAll('*', '.*').replaceAll('?', '.')}$`);
  try {
    return readdirSync(onHost(dirname(pattern)), { withFileTypes: true })
      .filter((entry) => !entry.isDirectory() && matcher.test(entry.name) && !entry.name.startsWith('.'))
      .map(({ name }) => join(dirname(pattern), name))
      .sort();
  } catch {
    return [];
  }
}
