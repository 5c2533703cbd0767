/**
 * Parses and serializes a guest's config file, `nodes/<node>/qemu-server/<vmid>.conf` or `lxc/<vmid>.conf`:
 *
 *     #first line of the notes, URL-encoded
 *     cores: 2
 *     net0: virtio=BC:24:11:00:00:01,bridge=vmbr0
 *
 *     [PENDING]
 *     cores: 4
 *     delete: net0,!unused1
 *
 *     [special:cloudinit]
 *     …
 *
 *     [snapshot-name]
 *     #its description
 *     cores: 1
 *
 * In container configs, the pending section is called `[pve:pending]`, and each variable of the `env` key is
 * stored as a line `lxc.environment.runtime: NAME=value`, or as `NAME%=URL-encoded value` if it has several lines.
 * All other raw `lxc.<key>: <value>` lines are collected in order under the `lxc` key.
 *
 * This module keeps values as strings and leaves their interpretation to the guest type, except that every
 * spelling of a boolean becomes `0` or `1`. If a key is repeated, its last value counts. Unknown keys are preserved.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { hasLineBreak } from '@ryokan/api/schema/lxc-formats.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { decodeComment, fileLines } from '../../../config-store/documents/file-text.ts';
import { maskConfigLine } from './config-secrets.ts';
import { embedDisplayName, extractDisplayName } from './display-name.ts';
import { decodeGuestValue } from './stored-value.ts';

export interface ConfigChange {
  /** New values, as strings. */
  readonly set: ConfigProperties;
  readonly delete: readonly string[];
  readonly revert: readonly string[];
  /** Also remove the volumes of the keys listed in `delete`. */
  readonly force: boolean;
}

/** Config values by key. Notes are stored under `description` and raw LXC lines under `lxc`. */
export type ConfigProperties = Readonly<Record<string, string>>;

export interface PendingSection {
  readonly properties: ConfigProperties;
  /** Keys to remove at the next start. With `force`, the key's volume is removed as well. */
  readonly delete: Readonly<Record<string, { readonly force: boolean }>>;
}

export interface GuestConfigFile {
  readonly properties: ConfigProperties;
  readonly pending: PendingSection;
  /** Snapshot sections, by snapshot name. */
  readonly snapshots: Readonly<Record<string, ConfigProperties>>;
  /** Sections `[special:name]`, by name. */
  readonly special: Readonly<Record<string, ConfigProperties>>;
}

export const emptyPending: PendingSection = { properties: {}, delete: {} };

/** Returns a config that contains only these properties. */
export function newConfigFile(properties: ConfigProperties): GuestConfigFile {
  return { properties, pending: emptyPending, snapshots: {}, special: {} };
}

const keyPattern = /^[a-z][a-z0-9_-]*$/i;
/** Matches a line that holds one variable of the `env` key. */
const environmentPattern = /^lxc\.environment\.runtime\s*[:=]\s*(.*)$/i;
/**
 * Matches a raw line that is passed to LXC unchanged. Keys may repeat, and the order of the lines is
 * significant.
 */
const rawPattern = /^lxc\.[a-z0-9_.-]+\s*[:=]\s*(.*)$/i;
const snapshotPattern = /^[a-z][a-z0-9_-]+$/i;

/** Creates an object without a prototype, so that a key such as `constructor` needs no special handling. */
const record = <T>(): Record<string, T> => Object.create(null) as Record<string, T>;

/** A config line that could not be parsed. */
export interface ConfigProblem {
  /** 1-based line number. */
  readonly line: number;
  readonly problem: Text;
}

/**
 * Parses a config. Throws RyokanError 'failed' with the path and line number if the config is damaged. `path`
 * is used only for that error. Parsing is strict because the next write would make any guess permanent.
 */
export function parseConfigFile(text: string, path: string): GuestConfigFile {
  const { file, problems } = salvageConfigFile(text);
  const [first] = problems;
  if (first) throw damaged(path, first);
  return file;
}

/**
 * Parses as much of a config as possible and reports the invalid lines. Used to stop, remove or display a
 * guest whose config is damaged. The result must never be written back unless the user asks for it.
 */
export function salvageConfigFile(text: string): { file: GuestConfigFile; problems: ConfigProblem[] } {
  const main = record<string>();
  const pending = record<string>();
  const snapshots = record<Record<string, string>>();
  const special = record<Record<string, string>>();
  const problems: ConfigProblem[] = [];
  let section = main;
  const seen = new Set<string>();
  const repeats: RepeatedKey[] = [];
  for (const [index, raw] of fileLines(text).entries()) {
    const line = raw.trimEnd();
    const fail = (problem: Text) => void problems.push({ line: index + 1, problem });
    if (line.trim() === '') continue;
    // Scripts append notes and raw lines to the file, which may end with the pending section. As a pending value,
    // they would replace all existing ones at the next start.
    const owner = section === pending ? main : section;
    if (line.startsWith('#')) {
      addNote(owner, decodeComment(line.slice(1)));
      continue;
    }
    const header = /^\[(.*)\]$/.exec(line)?.[1];
    if (header !== undefined) {
      if (seen.has(header)) fail(msg`[config.duplicateSection] duplicate section [${header}]`);
      // Discard the lines of a duplicate section so that they do not end up in another section.
      section = seen.has(header) ? record<string>() : openSection(header, pending, snapshots, special, fail);
      seen.add(header);
      continue;
    }
    if (/^\s*\[|^[^:=]*\]$/.test(line)) {
      fail(msg`[config.damagedHeader] '${shorten(maskConfigLine(line))}' does not have the form '[section]'`);
      section = record<string>();
      continue;
    }
    const variable = environmentPattern.exec(line)?.[1]?.replace(/^([\w.-]+)%(=.*)/, decodeVariable);
    if (variable !== undefined) {
      section.env = section.env === undefined ? variable : `${section.env}\0${variable}`;
      continue;
    }
    if (rawPattern.test(line)) {
      owner.lxc = owner.lxc === undefined ? line : `${owner.lxc}\n${line}`;
      continue;
    }
    const colon = line.indexOf(':');
    const key = line.slice(0, colon);
    if (colon < 0 || !keyPattern.test(key))
      fail(msg`[config.notKeyValue] '${shorten(maskConfigLine(line))}' does not have the form 'key: value'`);
    else if (key === 'description') addNote(section, decodeComment(line.slice(colon + 1).trim()));
    else {
      const value = decodeGuestValue(key, line.slice(colon + 1).trim());
      if (key in section) repeats.push({ section, key, value, line: index + 1 });
      else section[key] = value;
    }
  }
  // In a damaged config, or if a snapshot has lost its header, a repeated key may belong to another section.
  const isHeaderLost =
    'snaptime' in main || 'snaptime' in pending || repeats.some(({ key }) => key === 'snaptime');
  const isAmbiguous = problems.length > 0 || isHeaderLost;
  for (const { section: properties, key, value, line } of repeats) {
    if (isAmbiguous) problems.push({ line, problem: msg`[config.duplicateKey] duplicate key '${key}'` });
    else properties[key] = value;
  }
  extractDisplayName(main);
  problems.sort((a, b) => a.line - b.line);
  const { delete: deletions = '', ...rest } = pending;
  const pendingSection = { properties: rest, delete: parseDelete(deletions) };
  return { file: { properties: main, pending: pendingSection, snapshots, special }, problems };
}

interface RepeatedKey {
  readonly section: Record<string, string>;
  readonly key: string;
  readonly value: string;
  readonly line: number;
}

function openSection(
  header: string,
  pending: Record<string, string>,
  snapshots: Record<string, Record<string, string>>,
  special: Record<string, Record<string, string>>,
  fail: (problem: Text) => void,
): Record<string, string> {
  if (/^(pve:)?pending$/i.test(header)) return pending;
  const [, name] = /^special:(.+)$/i.exec(header) ?? [];
  const section = record<string>();
  if (name !== undefined) special[name] = section;
  else if (snapshotPattern.test(header)) snapshots[header] = section;
  else fail(msg`[config.invalidSection] '[${shorten(header)}]' is not a valid section name`);
  return section;
}

function damaged(path: string, { line, problem }: ConfigProblem): RyokanError {
  return new RyokanError(
    'failed',
    msg`[config.damaged] the configuration '${path}' is damaged: line ${line}: ${problem}. ${repairHint(path)}`,
    { context: { path, line } },
  );
}

/**
 * Returns a repair hint for the error message. Only guest configs can be read and replaced as text through
 * the API, so other paths get a generic hint.
 */
function repairHint(path: string): Text {
  const match = /^(nodes\/[^/]+\/)(qemu|lxc)(?:-server)?(\/\d+)\.conf$/.exec(path);
  if (!match) return msg`[config.correctLine] Correct the line`;
  const document = `/${match[1]}${match[2]}${match[3]}/document`;
  return msg`[config.correctGuest] Correct the line on the guest's page in the Web UI, or on the node with 'pvesh get ${document}' and 'pvesh set ${document} --text "$(cat FILE)"', or restore the guest`;
}

const shorten = (text: string) => (text.length > 60 ? `${text.slice(0, 60)}…` : text);

const decodeVariable = (_line: string, name: string, value: string): string => name + decodeComment(value);

const encodeVariable = (variable: string): string =>
  hasLineBreak(variable) ? encodeNote(variable).replace('=', '%=') : variable;

function addNote(section: Record<string, string>, line: string): void {
  section.description = section.description === undefined ? line : `${section.description}\n${line}`;
}

/** Parses a key list such as `net0,!unused1`. A `!` prefix means that the key's volume is removed too. */
function parseDelete(text: string): Record<string, { force: boolean }> {
  const result = record<{ force: boolean }>();
  for (const part of text.split(/[,;\s]+/).filter(Boolean)) {
    const force = part.startsWith('!');
    result[force ? part.slice(1) : part] = { force };
  }
  return result;
}

/**
 * Serializes a config in this order: notes, keys sorted alphabetically, pending changes, [special:…]
 * sections, snapshots. Throws RyokanError 'parameter' for content that the format cannot represent, such as a
 * line break in a value or an invalid key.
 */
export function serializeConfigFile(file: GuestConfigFile, type: 'qemu' | 'lxc' = 'qemu'): string {
  const sections = [writeProperties(embedDisplayName(file.properties))];
  const deletions = Object.entries(file.pending.delete).map(([key, { force }]) => (force ? `!${key}` : key));
  if (deletions.length > 0 || Object.keys(file.pending.properties).length > 0) {
    const properties = { ...file.pending.properties };
    if (deletions.length > 0) properties.delete = deletions.sort().join(',');
    sections.push(`[${type === 'lxc' ? 'pve:pending' : 'PENDING'}]\n${writeProperties(properties)}`);
  }
  for (const name of Object.keys(file.special).sort()) {
    sections.push(`[special:${name}]\n${writeProperties(file.special[name] ?? {})}`);
  }
  for (const name of Object.keys(file.snapshots).sort()) {
    if (!snapshotPattern.test(name) || name.toUpperCase() === 'PENDING') {
      throw new RyokanError('parameter', msg`[snapshot.invalidName] '${name}' is not a valid snapshot name`);
    }
    sections.push(`[${name}]\n${writeProperties(file.snapshots[name] ?? {})}`);
  }
  return sections.join('\n');
}

function writeProperties(properties: ConfigProperties): string {
  const { description, env, lxc: raw = '', ...rest } = properties;
  const lines = description ? description.split('\n').map((line) => `#${encodeNote(line)}`) : [];
  for (const key of Object.keys(rest).sort()) {
    const value = rest[key] ?? '';
    if (!keyPattern.test(key))
      throw new RyokanError('parameter', msg`[config.invalidKey] '${key}' is not a valid option name`);
    if (/[\n\r]/.test(value)) {
      throw new RyokanError(
        'parameter',
        msg`[config.lineBreak] the value of '${key}' must not contain a line break`,
        {
          context: { key },
        },
      );
    }
    lines.push(`${key}: ${value.trim()}`);
  }
  for (const variable of env?.split('\0').filter(Boolean) ?? [])
    lines.push(`lxc.environment.runtime: ${encodeVariable(variable)}`);
  for (const line of raw.split('\n').filter(Boolean)) {
    if (!rawPattern.test(line))
      throw new RyokanError(
        'parameter',
        msg`[config.notLxcLine] '${shorten(line)}' is not a line of an LXC configuration`,
      );
    lines.push(line);
  }
  return lines.map((line) => `${line}\n`).join('');
}

/**
 * URL-encodes control characters, `%`, `:` and non-ASCII characters, which would break the line format or be
 * mangled by 8-bit tools.
 */
function encodeNote(text: string): string {
  return text
    .replace(/\p{Cs}/gu, '\ufffd') // encodeURIComponent throws on a lone surrogate.
    .replace(/[^\x20-\x7e]|[%:]/gu, encodeURIComponent)
    .replace(/(?<! ) +$/, (spaces: string) => '%20'.repeat(spaces.length));
}
