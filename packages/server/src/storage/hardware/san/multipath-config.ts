/** The multipath settings of the datacenter: multipath.cfg and multipath-overrides.conf. */
import { checkValue } from '@ryokan/api/check-value.ts';
import { digestMismatch, ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  multipathCreate,
  type multipathList,
  multipathSettings,
} from '@ryokan/api/methods/storage/multipath.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { configDigest } from '../../../config-store/digest.ts';
import { fileLines, type LineProblem } from '../../../config-store/documents/file-text.ts';
import {
  changeSections,
  parseSections,
  type Section,
  type SectionEdit,
  sectionValue,
  withValues,
} from '../../../config-store/documents/section-document.ts';
import { type ConfigStore, update } from '../../../config-store/store.ts';

export type MultipathEntry = ResultOf<typeof multipathList>[number];

export const entriesPath = catalog.multipath.path();
export const overridesPath = catalog.multipathOverrides.path();

export const isValidWwid = (wwid: string): boolean =>
  /^\w/.test(wwid) && checkValue(multipathCreate.params.properties.wwid, wwid).error === undefined;

/** Skips invalid values, which must not reach the configuration of multipathd. A health check reports them. */
export function readEntries(store: Pick<ConfigStore, 'get'>): MultipathEntry[] {
  return parseSections(store.get(entriesPath)?.text ?? '')
    .filter(({ type, id }) => type === 'wwid' && isValidWwid(id))
    .map((section) => {
      const read = (key: keyof typeof multipathSettings) => {
        const text = sectionValue(section, key);
        return text && checkValue(multipathSettings[key], text).error === undefined ? text : undefined;
      };
      return {
        wwid: section.id,
        alias: read('alias'),
        nodes: read('nodes'),
        'no-path-retry': read('no-path-retry'),
        'paths-expected': Number(read('paths-expected')) || undefined,
      };
    });
}

export const entriesOfNode = (store: Pick<ConfigStore, 'get'>, node: string): MultipathEntry[] =>
  readEntries(store).filter(({ nodes }) => nodes === undefined || splitList(nodes).includes(node));

export const noEntryError = (wwid: string) =>
  new RyokanError('not-found', msg`[san.noEntry] multipath entry '${wwid}' does not exist`);

export async function createEntry(
  store: ConfigStore,
  entry: MultipathEntry,
  edit: SectionEdit,
): Promise<void> {
  const { wwid } = entry;
  if (/^(?:eui|uuid|nvme)\./.test(wwid) || !isValidWwid(wwid))
    throw new ParameterError({
      wwid: msg`[san.notScsi] '${wwid}' is not the WWID of a SCSI disk. NVMe needs no multipath entry`,
    });
  await changeSections(store, entriesPath, edit, (sections) => {
    if (sections.some(({ id }) => id === wwid))
      throw new RyokanError('exists', msg`[san.entryExists] multipath entry '${wwid}' already exists`);
    return [...sections, withSettings({ type: 'wwid', id: wwid, lines: [] }, entry, sections)];
  });
}

export async function updateEntry(
  store: ConfigStore,
  entry: MultipathEntry,
  remove: readonly string[],
  edit: SectionEdit,
): Promise<void> {
  for (const key of remove) {
    if (!Object.hasOwn(multipathSettings, key))
      throw new ParameterError({ delete: msg`[storage.unknownOption] unknown option '${key}'` });
    if (Object.hasOwn(entry, key))
      throw new ParameterError({
        delete: msg`[storage.setAndDelete] cannot set and delete '${key}' at the same time`,
      });
  }
  const removed = Object.fromEntries(remove.map((key) => [key, undefined]));
  await changeSections(store, entriesPath, edit, (sections) => {
    if (!sections.some(({ id }) => id === entry.wwid)) throw noEntryError(entry.wwid);
    return sections.map((section) =>
      section.id === entry.wwid ? withSettings(withValues(section, removed), entry, sections) : section,
    );
  });
}

export const removeEntry = (store: ConfigStore, wwid: string, edit: SectionEdit): Promise<void> =>
  changeSections(store, entriesPath, edit, (sections) => {
    if (!sections.some(({ id }) => id === wwid)) throw noEntryError(wwid);
    return sections.filter(({ id }) => id !== wwid);
  });

function withSettings(
  section: Section,
  { wwid, ...settings }: MultipathEntry,
  all: readonly Section[],
): Section {
  const taken = all
    .filter(({ id }) => id !== wwid)
    .flatMap((other) => [other.id, sectionValue(other, 'alias')]);
  for (const [key, name] of Object.entries({ wwid, alias: settings.alias }))
    if (name !== undefined && taken.includes(name))
      throw new ParameterError({
        [key]: msg`[san.nameTaken] '${name}' is the alias or WWID of another LUN`,
      });
  const given = Object.entries(settings).filter(([, value]) => value !== undefined);
  return withValues(
    section,
    Object.fromEntries(given.map(([key, value]) => [key, value === '' ? undefined : [String(value)]])),
  );
}

export const readOverrides = (store: Pick<ConfigStore, 'get'>): string =>
  store.get(overridesPath)?.text ?? '';

export async function writeOverrides(store: ConfigStore, text: string, { author, digest }: SectionEdit) {
  assertValidOverrides(text);
  const replace = (current = '') => {
    if (digest !== undefined && digest !== configDigest(current)) throw digestMismatch();
    return text.trim() === '' ? null : `${text.trimEnd()}\n`;
  };
  await update(store, overridesPath, replace, { author });
}

export function assertValidOverrides(text: string): void {
  const [problem] = overridesProblems(text);
  if (problem)
    throw new ParameterError({
      overrides: msg`[config.problemInLine] line ${problem.line}: ${problem.reason}`,
    });
}

const sectionNames = ['defaults', 'devices', 'overrides', 'blacklist', 'blacklist_exceptions'];
const subsectionNames = ['device', 'protocol'];

/** Checks the structure, because multipathd only logs a syntax error and then uses what it has understood. */
export function overridesProblems(text: string): LineProblem[] {
  const lines = fileLines(text);
  const braces = msg`[san.braces] a section starts with its name and an opening brace, and ends with a closing brace on a line of its own`;
  let depth = 0;
  for (const [index, raw] of lines.entries()) {
    const content =
      raw
        .replace(/"[^"]*"/g, 'text')
        .split(/[#!]/)[0]
        ?.trim() ?? '';
    const opened = /^(\w+)\s*\{$/.exec(content)?.[1];
    if (opened !== undefined) {
      if ([sectionNames, subsectionNames][depth++]?.includes(opened)) continue;
      return [{ line: index + 1, reason: msg`[san.section] the section '${opened}' is not allowed here` }];
    }
    if (content === '}' && depth > 0) depth--;
    else if (/[{}"]/.test(content) || (content !== '' && depth === 0))
      return [{ line: index + 1, reason: braces }];
  }
  return depth === 0 ? [] : [{ line: lines.length, reason: braces }];
}
