/**
 * Parses and writes the Proxmox VE section format. Each section has a header `type: id`, or just `id` if the
 * document has only one kind of section, followed by indented `key value` lines. Keys may repeat, and unknown
 * keys are preserved.
 */
import { createHash } from 'node:crypto';
import { digestMismatch } from '@ryokan/api/errors.ts';
import { type ConfigStore, update } from '../store.ts';

export interface Section {
  /** Undefined if the document's headers have no type. */
  readonly type?: string;
  readonly id: string;
  /** In document order. */
  readonly lines: readonly (readonly [key: string, value: string])[];
}

/** Parses a document. Lines that do not belong to a section are ignored. */
export function parseSections(text: string): Section[] {
  const sections: { type?: string; id: string; lines: [string, string][] }[] = [];
  for (const line of text.split('\n')) {
    const head = /^(?:([a-z][a-z0-9-]*):\s*(?=\w)|(?=[A-Za-z]))([A-Za-z0-9][A-Za-z0-9_.-]*)\s*$/.exec(line);
    if (head) {
      const [, type, id] = head as unknown as [string, string | undefined, string];
      sections.push({ ...(type === undefined ? {} : { type }), id, lines: [] });
      continue;
    }
    const option = /^\s+(\S+)(.*)$/.exec(line.trimEnd());
    if (option?.[1]) sections.at(-1)?.lines.push([option[1], (option[2] ?? '').trimStart()]);
  }
  return sections;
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
  return digestOf(store.get(path)?.text);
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
    (text) => {
      if (digest !== undefined && digest !== digestOf(text)) {
        throw digestMismatch();
      }
      return formatSections(edit(parseSections(text ?? '')));
    },
    { author },
  );
}

const digestOf = (text = ''): string => createHash('sha1').update(text).digest('hex');
