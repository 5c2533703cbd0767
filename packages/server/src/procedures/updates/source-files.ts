/** Parses the two formats of sources.list(5), and edits entries in place so that comments and keys are kept. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeAptRepositories } from '@ryokan/api/methods/node/repositories.ts';

export type Repository = ResultOf<typeof nodeAptRepositories>['files'][number]['repositories'][number];

export interface SourceEntry {
  readonly repository: Repository;
  /** Returns the text of the whole file with this entry enabled or disabled. */
  withEnabled(enabled: boolean): string;
}

/** Throws if apt would reject the file. The message has a line number but no content, which may be secret. */
export const parseSourceFile = (type: Repository['FileType'], text: string): SourceEntry[] =>
  type === 'list' ? parseList(text.split('\n')) : parseSources(text.split('\n'));

const words = (text = ''): string[] => text.split(/\s+/).filter(Boolean);
const isComment = (line: string): boolean => line.startsWith('#');
const isType = (word: string): word is 'deb' | 'deb-src' => word === 'deb' || word === 'deb-src';
const malformed = (index: number): Error => new Error(`malformed entry in line ${index + 1}`);

const replaced = (lines: readonly string[], start: number, end: number, others: readonly string[]): string =>
  [...lines.slice(0, start), ...others, ...lines.slice(end)].join('\n');

const listLine =
  /^\s*(#\s*)?(deb|deb-src)\s+(?:\[([^\]]*)\]\s*)?(cdrom:\[[^\]]*\]\S*|[\w+.-]+:\S+)\s+([^\s#]+)([^#]*)(?:#(.*))?$/;

function parseList(lines: readonly string[]): SourceEntry[] {
  return lines.flatMap((line, index) => {
    const [, hash, type = '', options, uri = '', suite = '', components, comment] =
      listLine.exec(line.trimEnd()) ?? [];
    if (!isType(type)) {
      if (line.trim() === '' || isComment(line.trim())) return [];
      throw malformed(index);
    }
    const Options = words(options).map((option) => {
      const [Key = '', ...values] = option.split('=');
      return { Key, Values: values.join('=').split(',') };
    });
    const repository: Repository = {
      Types: [type],
      URIs: [uri],
      Suites: [suite],
      Components: words(components),
      ...(Options.length > 0 ? { Options } : {}),
      ...(comment ? { Comment: comment.trim() } : {}),
      FileType: 'list',
      Enabled: hash ? 0 : 1,
    };
    const active = line.replace(/^\s*#\s*/, '');
    const withEnabled = (enabled: boolean) =>
      replaced(lines, index, index + 1, [enabled ? active : `# ${active}`]);
    return [{ repository, withEnabled }];
  });
}

function parseSources(lines: readonly string[]): SourceEntry[] {
  const entries: SourceEntry[] = [];
  for (let start = 0, end = 0; start < lines.length; start = ++end) {
    while (end < lines.length && lines[end]?.replace('\r', '') !== '') end++;
    const stanza = lines.slice(start, end);
    if (stanza.every((line) => isComment(line) || line.trim() === '')) continue;
    const [from, to] = [start, end];
    const others = stanza.filter((line) => !/^enabled:/i.test(line));
    const first = others.findIndex((line) => /^[^#\s]/.test(line));
    const disabled = [...others.slice(0, first), 'Enabled: no', ...others.slice(first)];
    entries.push({
      repository: parseStanza(stanza, start),
      withEnabled: (enabled) => replaced(lines, from, to, enabled ? others : disabled),
    });
  }
  return entries;
}

function parseStanza(stanza: readonly string[], start: number): Repository {
  const fields = stanza
    .filter((line) => !isComment(line))
    .join('\n')
    .trim()
    .split(/\n(?![ \t])/)
    .map((field) => {
      const [, Key, value] = /^([\w-]+):(.*)$/s.exec(field) ?? [];
      if (!Key) throw malformed(start);
      return { Key, Values: words(value) };
    });
  const field = (name: string) => fields.find(({ Key }) => Key.toLowerCase() === name)?.Values ?? [];
  const [Types, URIs, Suites] = [field('types'), field('uris'), field('suites')];
  if (!Types.every(isType) || [Types, URIs, Suites].some(({ length }) => length === 0))
    throw malformed(start);
  const Options = fields.filter(({ Key }) => !/^(?:types|uris|suites|components|enabled)$/i.test(Key));
  const comments = stanza.filter(isComment).map((line) => line.slice(1).trim());
  return {
    Types,
    URIs,
    Suites,
    Components: field('components'),
    ...(Options.length > 0 ? { Options } : {}),
    ...(comments.length > 0 ? { Comment: comments.join('\n') } : {}),
    FileType: 'sources',
    Enabled: /^(?:no|false|without|off|disable|0)$/i.test(field('enabled').join()) ? 0 : 1,
  };
}
