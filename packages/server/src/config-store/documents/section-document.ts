/**
 * Parses and writes the Proxmox VE section format. Each section has a header `type: id`, or just `id` if the
 * document has only one kind of section, followed by indented `key value` lines. Keys may repeat, and unknown
 * keys are preserved.
 */
import { digestMismatch } from '@ryokan/api/errors.ts';
import { configDigest } from '../digest.ts';
import { type ConfigStore, update } from '../store.ts';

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
  /**
   * If true, `#` starts a comment line, and a blank or invalid line ends the section. Otherwise a section
   * continues until the next header.
   */
  readonly isStrict: boolean;
}

const defaultSyntax: SectionSyntax = {
  header: /^(?:([a-z][a-z0-9-]*):\s*(?=\w)|(?=[A-Za-z]))([A-Za-z0-9][A-Za-z0-9_.-]*)\s*$/,
  property: /^\s+(\S+)(.*)$/,
  isStrict: false,
};

export interface SectionScan {
  /** `line` is the line number of the header. Line numbers start at 1. */
  readonly sections: readonly { readonly section: Section; readonly line: number }[];
  /** Numbers of the lines that are neither a header nor a property within a section. */
  readonly invalidLines: readonly number[];
}

/** Parses a document and records line numbers for error messages. Never throws. */
export function scanSections(text: string, syntax: SectionSyntax): SectionScan {
  const sections: { section: Section; line: number }[] = [];
  const invalidLines: number[] = [];
  let properties: [string, string][] | undefined;
  for (const [index, line] of text.split('\n').entries()) {
    if (syntax.isStrict && /^\s*#.*$/.test(line)) continue;
    const [, type, id] = syntax.header.exec(line) ?? [];
    const [, key, value = ''] = syntax.property.exec(line.trimEnd()) ?? [];
    if (id !== undefined) {
      properties = [];
      const section = { ...(type === undefined ? {} : { type }), id, lines: properties };
      sections.push({ section, line: index + 1 });
    } else if (key !== undefined && properties) {
      properties.push([key, value.trimStart()]);
    } else {
      if (line.trim() !== '') invalidLines.push(index + 1);
      if (syntax.isStrict) properties = undefined;
    }
  }
  return { sections, invalidLines };
}

/** Parses a document. Lines that do not belong to a section are ignored. */
export function parseSections(text: string): Section[] {
  return scanSections(text, defaultSyntax).sections.map(({ section }) => section);
}

export function formatSections(sections: readonly Section[]): string {
  return sections
    .map(({ type, id, lines }) => {
      const head = type === undefined ? id : `${type}: ${id}`;
      // Replace line breaks in values, which would otherwise inject new lines into the document.
      const body = lines.map(
        ([key, value]) =>
          `\t${key} ${value
            .split(/[\r\n]+/)
            .map((part) => part.trim())
            .join(' ')}\n`,
      );
      return `${head}\n${body.join('')}`;
    })
    .join('\n');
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

/** Returns the document's SHA-1, which clients send back as `digest`. */
export function sectionsDigest(store: ConfigStore, path: string): string {
  return configDigest(store.get(path)?.text ?? '');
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
      if (digest !== undefined && digest !== configDigest(text)) {
        throw digestMismatch();
      }
      return formatSections(edit(parseSections(text)));
    },
    { author },
  );
}
