/**
 * Parses and writes the Proxmox VE section format. Each section has a header `type: id`, or just `id` if the
 * document has only one kind of section, followed by indented `key value` lines. Keys may repeat, and unknown
 * keys are preserved. `#` starts a comment line, and an empty line ends a section.
 */
import { digestMismatch } from '@ryokan/api/errors.ts';
import { sectionSchemas } from '../catalog/section-schemas.ts';
import { keyedDigest } from '../digest.ts';
import { type ConfigStore, update } from '../store.ts';
import { booleanKeysOf, decodeComment, fileLines, normalizeBoolean } from './file-text.ts';

export interface Section {
  /** Undefined if the document's headers have no type. */
  readonly type?: string;
  readonly id: string;
  /** In document order. */
  readonly lines: readonly (readonly [key: string, value: string])[];
}

export interface SectionSyntax {
  /** Matches a header and captures its type, if any, and its ID. */
  readonly header: RegExp;
  /** Matches an indented property and captures its key and its value, if any. */
  readonly property: RegExp;
}

const defaultSyntax: SectionSyntax = {
  // An ID may contain colons: a job that was converted from vzdump.cron is called DIGEST:NUMBER.
  header: /^(?:([A-Za-z][\w-]*):\s*(?=\w)|(?=[A-Za-z][\w.-]*\s*$))(\w[\w.:@+-]*)\s*$/,
  property: /^\s+(\S+)(.*)$/s,
};

export interface ScannedSection {
  readonly section: Section;
  /** Line number of the header. Line numbers start at 1. */
  readonly line: number;
  /** Line number of each item of `section.lines`. */
  readonly propertyLines: readonly number[];
}

export interface SectionScan {
  readonly sections: readonly ScannedSection[];
  /** Numbers of the lines that are neither a header nor a property within a section. */
  readonly invalidLines: readonly number[];
}

/**
 * Parses a document and records line numbers for error messages. Never throws. An invalid line ends the section,
 * because it may be a damaged header, whose properties must not change the previous section.
 */
export function scanSections(text: string, syntax: SectionSyntax = defaultSyntax): SectionScan {
  const sections: ScannedSection[] = [];
  const invalidLines: number[] = [];
  const types = new Set<string | undefined>();
  let current: { properties: [string, string][]; propertyLines: number[] } | undefined;
  for (const [index, line] of fileLines(text).entries()) {
    const content = line.trim();
    if (line === '') current = undefined;
    if (content === '' || content.startsWith('#')) continue;
    const [, type, id] = syntax.header.exec(line) ?? [];
    const [, key, value = ''] = syntax.property.exec(line.trimEnd()) ?? [];
    if (id !== undefined) {
      current = { properties: [], propertyLines: [] };
      const section = {
        ...(type === undefined ? {} : { type: type.toLowerCase() }),
        id,
        lines: current.properties,
      };
      types.add(section.type);
      sections.push({ section, line: index + 1, propertyLines: current.propertyLines });
    } else if (key !== undefined && current && !isIndentedHeader(key, types)) {
      current.properties.push([key, value.trimStart()]);
      current.propertyLines.push(index + 1);
    } else {
      invalidLines.push(index + 1);
      current = undefined;
    }
  }
  return { sections, invalidLines };
}

/** Distinguishes an indented header from a property that has a colon after its key by mistake. */
function isIndentedHeader(key: string, earlierTypes: ReadonlySet<string | undefined>): boolean {
  const [type = '', rest] = key.toLowerCase().split(':');
  return rest !== undefined && (earlierTypes.has(type) || mixedTypes.includes(type));
}

/** Section types of the documents that have more than one. */
const mixedTypes = [...sectionSchemas.values()]
  .map(({ types }) => Object.keys(types))
  .filter((types) => types.length > 1)
  .flat();

/** Keys that are booleans in every document that has them. config-files/section-formats.test.ts checks that. */
const booleanKeys: ReadonlySet<string> = new Set(
  [...sectionSchemas.values()]
    .flatMap(({ types }) => Object.values(types))
    .flatMap(({ fields }) => booleanKeysOf(fields)),
);

/** Returns a value in its canonical form. A boolean key without a value means true. */
export function decodeSectionValue(key: string, value: string): string {
  if (booleanKeys.has(key)) return normalizeBoolean(value || '1');
  return key === 'comment' ? decodeComment(value) : value;
}

/**
 * Parses a document, with booleans as `0` or `1` and comments decoded. Lines that do not belong to a section have
 * no effect; config-files/health.ts reports them.
 */
export function parseSections(text: string): Section[] {
  return scanSections(text).sections.map(({ section }) => ({
    ...section,
    lines: section.lines.map(([key, value]) => [key, decodeSectionValue(key, value)]),
  }));
}

/**
 * Formats a document. The invalid lines of `previousText`, the text that the result replaces, are kept at the end,
 * where they still belong to no section. Refusing the change instead would block a failover because of a typo.
 */
export function formatSections(sections: readonly Section[], previousText = ''): string {
  const blocks = sections.map(({ type, id, lines }) => {
    const head = type === undefined ? id : `${type}: ${id}`;
    return `${head}\n${lines.map(([key, value]) => `\t${key} ${encodeValue(key, value)}\n`).join('')}`;
  });
  return [...blocks, ...invalidBlocks(previousText)].join('\n');
}

/** Removes the line breaks from a value, which would otherwise inject new lines into the document. */
function encodeValue(key: string, value: string): string {
  // Only what would be misread is encoded, so that the comment stays readable in the file.
  const encoded =
    key === 'comment' ? value.replace(/%(?=[0-9a-fA-F]{2})|[\r\n]/g, encodeURIComponent) : value;
  return encoded
    .split(/[\r\n]+/)
    .map((part) => part.trim())
    .join(' ');
}

/** Returns each run of invalid lines. A comment directly above a run is included, since it may be its header. */
function invalidBlocks(text: string): string[] {
  const lines = fileLines(text);
  const numbers = scanSections(text).invalidLines.flatMap((line) =>
    lines[line - 2]?.trimStart().startsWith('#') ? [line - 1, line] : [line],
  );
  const blocks: string[] = [];
  for (const [index, line] of numbers.entries()) {
    const start = numbers[index - 1] === line - 1 ? blocks.pop() : '';
    blocks.push(`${start}${lines[line - 1]}\n`);
  }
  return blocks;
}

/** Returns the first value of a key. */
export function sectionValue(section: Section, key: string): string | undefined {
  return section.lines.find(([name]) => name === key)?.[1];
}

export function sectionValues(section: Section, key: string): string[] {
  return section.lines.filter(([name]) => name === key).map(([, value]) => value);
}

/**
 * Replaces all lines of the given keys and leaves other keys unchanged. A value of undefined removes the key.
 */
export function withValues(
  section: Section,
  values: Readonly<Record<string, readonly string[] | undefined>>,
): Section {
  const kept = section.lines.filter(([key]) => !Object.hasOwn(values, key));
  const added = Object.entries(values).flatMap(([key, texts]) =>
    (texts ?? []).map((value) => [key, value] as const),
  );
  return { ...section, lines: [...kept, ...added] };
}

/** Returns the value that clients send back as `digest`. */
export function sectionsDigest(store: ConfigStore, path: string): string {
  return keyedDigest(store, store.get(path)?.text ?? '');
}

export interface SectionEdit {
  readonly author: string;
  /** Expected digest. The edit fails with 'conflict' if it does not match. */
  readonly digest?: string | undefined;
}

export async function changeSections(
  store: ConfigStore,
  path: string,
  { author, digest }: SectionEdit,
  edit: (sections: readonly Section[]) => readonly Section[],
): Promise<void> {
  await update(
    store,
    path,
    (text = '') => {
      if (digest !== undefined && digest !== keyedDigest(store, text)) {
        throw digestMismatch();
      }
      return formatSections(edit(parseSections(text)), text);
    },
    { author },
  );
}
