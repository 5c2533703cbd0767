/**
 * Parses and edits firewall documents in the Proxmox VE format (`firewall/cluster.fw`, `firewall/<vmid>.fw`),
 * with the sections [OPTIONS], [ALIASES], [IPSET name], [RULES] and [group name]. An edit rewrites only the
 * affected line. All other lines, including unrecognized ones, are preserved.
 */

import { createHash } from 'node:crypto';
import { textOf } from '@ryokan/api/errors.ts';
import { parseRange } from '@ryokan/api/ip-address.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import type { SetEntry } from './address.ts';
import { parseSetAddress } from './address-spec.ts';
import {
  fallbackRules,
  formatRule,
  invalid,
  parseRule,
  type Rule,
  ruleProblems,
  singleLine,
} from './rule.ts';

export interface Option {
  readonly key: string;
  readonly value: string;
}

export interface Alias {
  readonly name: string;
  readonly cidr: string;
  readonly comment?: string | undefined;
}

export interface SetMember {
  /** An address, a network or an alias. */
  readonly cidr: string;
  readonly nomatch: boolean;
  readonly comment?: string | undefined;
}

interface Entries {
  options: Option;
  aliases: Alias;
  ipset: SetMember;
  rules: Rule;
  group: Rule;
}
export type SectionKind = keyof Entries;

/**
 * A line of a section. `entry` is absent for blank lines and comments. `problem` is set if the line is
 * invalid.
 */
export interface Line<T> {
  text: string;
  entry?: T;
  problem?: AnyText;
}

export interface Section<K extends SectionKind = SectionKind> {
  readonly kind: K | 'unknown';
  /** Name of the IP set or security group. */
  name?: string;
  comment?: string;
  header: string;
  readonly lines: Line<Entries[K]>[];
}

export interface FirewallDocument {
  /** Lines before the first section. */
  readonly preamble: string[];
  readonly sections: Section[];
  /** Returns the members of an IP set that SDN generates. `withSdnSets` adds it to the datacenter's document. */
  readonly sdnSet?: (name: string) => SetEntry[] | undefined;
}

/** An invalid line. */
export interface DocumentProblem {
  /** One-based line number. */
  readonly line: number;
  readonly text: AnyText;
  /** True if the line blocks traffic instead of being skipped. */
  readonly failsClosed?: true;
}

const parsers: { readonly [K in SectionKind]: (text: string) => Entries[K] } = {
  options: (text) => {
    const [, key, value] = /^([a-z][\w-]*)\s*[:=](.*)$/i.exec(text) ?? [];
    if (key === undefined || value === undefined)
      throw invalid(msg`[firewall.optionSyntax] an option has the form 'name: value'`);
    return normalizeOption(key.toLowerCase(), value.trimStart());
  },
  aliases: (text) => {
    const [body, comment] = splitComment(text);
    const [, name, cidr] = /^([A-Za-z][\w-]+)\s+(\S+)$/.exec(body) ?? [];
    if (name === undefined || cidr === undefined)
      throw invalid(msg`[firewall.aliasSyntax] an alias has the form 'name address'`);
    if (!parseRange(cidr)) throw invalid(msg`[firewall.notAddress] '${cidr}' is not an address or a network`);
    return { name, cidr, ...(comment ? { comment } : {}) };
  },
  ipset: (text) => {
    const [body, comment] = splitComment(text);
    const [, mark, cidr = ''] = /^(!)?\s*(\S+)$/.exec(body) ?? [];
    parseSetAddress(cidr);
    return { cidr, nomatch: mark !== undefined, ...(comment ? { comment } : {}) };
  },
  rules: checkedRule,
  group: checkedRule,
};

/** Policies, log levels and helper names are case-insensitive. */
function normalizeOption(key: string, value: string): Option {
  if (key.startsWith('policy_')) return { key, value: value.toUpperCase() };
  return { key, value: /log_level|helpers/.test(key) ? value.toLowerCase() : value };
}

function checkedRule(text: string): Rule {
  const rule = readRule(text);
  const problems = Object.entries(ruleProblems(rule));
  // A disabled rule may be incomplete.
  if (rule.enable && problems.length > 0) {
    const texts = problems.map(([field, reason]) => msg`[firewall.inField] ${field}: ${reason}`);
    throw Object.assign(invalid(joinTexts(texts, '; ')), { rule });
  }
  return rule;
}

/**
 * Parses a rule. On failure, attaches a disabled placeholder rule to the error, so that the line stays in the
 * rule list where users can see and remove it.
 */
function readRule(text: string): Rule {
  try {
    return parseRule(text);
  } catch (error) {
    const rule: Rule = { type: 'in', action: 'DROP', enable: false, comment: text };
    throw Object.assign(error as Error, { rule });
  }
}

function splitComment(text: string): [string, string | undefined] {
  const at = text.indexOf('#');
  return at < 0 ? [text.trim(), undefined] : [text.slice(0, at).trim(), text.slice(at + 1).trim()];
}

/** Parses a document. Never throws, because problems are recorded on the affected lines. */
export function parseDocument(text: string): FirewallDocument {
  const document: FirewallDocument = { preamble: [], sections: [] };
  let section: Section | undefined;
  for (const line of text.split('\n')) {
    const header = parseHeader(line);
    if (header) {
      section = header;
      document.sections.push(section);
    } else if (section) section.lines.push(parseLine(section.kind, line));
    else document.preamble.push(line);
  }
  return document;
}

function parseHeader(line: string): Section | undefined {
  const [, body, comment] = /^\[([^\]]*)\]\s*(?:#(.*))?$/.exec(line.trim()) ?? [];
  if (body === undefined) {
    // The lines after a damaged header must not take effect in the previous section.
    const isDamaged = /^(?:\[|(?:options|aliases|rules|ipset\s+[\w-]+|group\s+[\w-]+)\])/i.test(line.trim());
    return isDamaged ? { kind: 'unknown', header: line, lines: [] } : undefined;
  }
  const [keyword = '', name, more] = body.trim().split(/\s+/);
  const kind = keyword.toLowerCase();
  const named = kind === 'ipset' || kind === 'group';
  const known = named
    ? name !== undefined
    : ['options', 'aliases', 'rules'].includes(kind) && name === undefined;
  return {
    kind: known && more === undefined ? (kind as SectionKind) : 'unknown',
    ...(named && name !== undefined ? { name } : {}),
    ...(comment?.trim() ? { comment: comment.trim() } : {}),
    header: line,
    lines: [],
  };
}

function parseLine(kind: SectionKind | 'unknown', text: string): Line<Entries[SectionKind]> {
  const trimmed = text.trim();
  if (trimmed === '' || trimmed.startsWith('#')) return { text };
  if (kind === 'unknown') return { text, problem: msg`[firewall.unknownSection] unknown section` };
  try {
    return { text, entry: parsers[kind](trimmed) };
  } catch (error) {
    const { rule } = error as Error & { rule?: Rule };
    return { text, problem: textOf(error), ...(rule ? { entry: rule } : {}) };
  }
}

/** Serializes a document. Unchanged lines are reproduced byte for byte. */
export function formatDocument(document: FirewallDocument): string {
  const lines = [...document.preamble];
  for (const { header, lines: body } of document.sections)
    lines.push(header, ...body.map((line) => line.text));
  return lines.join('\n');
}

/** Returns the invalid lines in document order. */
export function documentProblems(document: FirewallDocument): DocumentProblem[] {
  const problems: DocumentProblem[] = [];
  let number = document.preamble.length;
  for (const section of document.sections) {
    number++;
    for (const line of section.lines) {
      number++;
      if (line.problem !== undefined) {
        const isRule = section.kind === 'rules' || section.kind === 'group';
        problems.push({
          line: number,
          text: msg`[firewall.problemAt] ${`'${line.text.trim()}'`}: ${line.problem}`,
          ...(isRule && fallbackRules(line.text).length > 0 ? { failsClosed: true } : {}),
        });
      }
    }
  }
  return problems;
}

/** Returns the sections of a kind, optionally filtered by case-insensitive name. */
export function sections<K extends SectionKind>(
  document: FirewallDocument,
  kind: K,
  name?: string,
): Section<K>[] {
  const wanted = name?.toLowerCase();
  return document.sections.filter(
    (section) => section.kind === kind && (wanted === undefined || section.name?.toLowerCase() === wanted),
  ) as unknown as Section<K>[];
}

/** Returns the lines that have an entry, across all sections of a kind. */
export function entryLines<K extends SectionKind>(
  document: FirewallDocument,
  kind: K,
  name?: string,
): Line<Entries[K]>[] {
  return sections(document, kind, name).flatMap((section) =>
    section.lines.filter((line) => line.entry !== undefined),
  );
}

/** Returns the entries of all sections of a kind, in order. */
export function entries<K extends SectionKind>(
  document: FirewallDocument,
  kind: K,
  name?: string,
): Entries[K][] {
  return entryLines(document, kind, name).flatMap((line) => (line.entry === undefined ? [] : [line.entry]));
}

/** Like `entries`, but omits invalid lines, leaving only the entries that take effect. */
export function validEntries<K extends SectionKind>(
  document: FirewallDocument,
  kind: K,
  name?: string,
): Entries[K][] {
  return entryLines(document, kind, name).flatMap(({ entry, problem }) =>
    entry === undefined || problem !== undefined ? [] : [entry],
  );
}

/** Returns the SHA-1 digest of one list's lines. Changes elsewhere in the document do not affect it. */
export function digestOf(lines: readonly { readonly text: string }[] | readonly string[]): string {
  const texts = lines.map((line) => (typeof line === 'string' ? line : line.text));
  return createHash('sha1').update(texts.join('\n')).digest('hex');
}

const formatters: { readonly [K in SectionKind]: (entry: Entries[K]) => string } = {
  options: ({ key, value }) => `${key}: ${value}`,
  aliases: ({ name, cidr, comment }) => `${name} ${cidr}${commentText(comment)}`,
  ipset: ({ cidr, nomatch, comment }) => `${nomatch ? '!' : ''}${cidr}${commentText(comment)}`,
  rules: formatRule,
  group: formatRule,
};

function commentText(comment: string | undefined): string {
  const line = singleLine(comment);
  return line ? ` # ${line}` : '';
}

/** Replaces the content of a line with an entry. */
export function setEntry<K extends SectionKind>(kind: K, line: Line<Entries[K]>, entry: Entries[K]): void {
  line.text = formatters[kind](entry);
  line.entry = entry;
  delete line.problem;
}

/**
 * Insert position of a line. The line goes in front of `before`, or by default after the section's last
 * non-blank line.
 */
interface InsertPosition<K extends SectionKind> {
  readonly name?: string | undefined;
  readonly before?: Line<Entries[K]> | undefined;
}

/** Adds an entry as a new line. */
export function addEntry<K extends SectionKind>(
  document: FirewallDocument,
  kind: K,
  entry: Entries[K],
  options: InsertPosition<K> = {},
): void {
  const line: Line<Entries[K]> = { text: '' };
  setEntry(kind, line, entry);
  insertLine(document, kind, line, options);
}

/** Inserts an existing line unchanged. Used with `removeLine` to move a line within a list. */
export function insertLine<K extends SectionKind>(
  document: FirewallDocument,
  kind: K,
  line: Line<Entries[K]>,
  options: InsertPosition<K> = {},
): void {
  const found = sections(document, kind, options.name);
  const section =
    found.find((candidate) => options.before !== undefined && candidate.lines.includes(options.before)) ??
    found.at(-1) ??
    addSection(document, kind, options.name);
  const last = section.lines.findLastIndex((existing) => existing.text.trim() !== '');
  const at = options.before === undefined ? last + 1 : section.lines.indexOf(options.before);
  section.lines.splice(at, 0, line);
}

export function removeLine<K extends SectionKind>(
  document: FirewallDocument,
  kind: K,
  line: Line<Entries[K]>,
): void {
  for (const { lines } of sections(document, kind)) {
    const at = lines.indexOf(line);
    if (at >= 0) lines.splice(at, 1);
  }
}

const titles: Readonly<Record<SectionKind, string>> = {
  options: 'OPTIONS',
  aliases: 'ALIASES',
  ipset: 'IPSET',
  rules: 'RULES',
  group: 'group',
};

/** Appends a section after a blank line. An options section is inserted at the top instead. */
export function addSection<K extends SectionKind>(
  document: FirewallDocument,
  kind: K,
  name?: string,
  comment?: string,
): Section<K> {
  const section: Section<K> = {
    kind,
    ...(name === undefined ? {} : { name }),
    header: '',
    lines: [{ text: '' }],
  };
  setHeader(section, comment);
  if (document.sections.length === 0) {
    while (document.preamble.length > 0 && document.preamble.at(-1)?.trim() === '') document.preamble.pop();
    if (document.preamble.length > 0) document.preamble.push('');
  }
  if (kind === 'options') document.sections.unshift(section as unknown as Section);
  else {
    endWithBlank(document.sections.at(-1));
    document.sections.push(section as unknown as Section);
  }
  return section;
}

/** Ensures that a section ends with a blank line, which separates it from the next one. */
function endWithBlank(section: Section | undefined): void {
  if (section && section.lines.at(-1)?.text.trim() !== '') section.lines.push({ text: '' });
}

/** Rewrites a section's header line from its name and the given comment. */
export function setHeader<K extends SectionKind>(section: Section<K>, comment: string | undefined): void {
  if (section.kind === 'unknown') return;
  section.header = `[${titles[section.kind]}${section.name === undefined ? '' : ` ${section.name}`}]${commentText(comment)}`;
  if (comment) section.comment = comment;
  else delete section.comment;
}

export function removeSection(document: FirewallDocument, section: Section): void {
  const at = document.sections.indexOf(section);
  if (at >= 0) document.sections.splice(at, 1);
}
