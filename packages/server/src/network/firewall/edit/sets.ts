/** Edits a document's IP sets and their members. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { formatRange, parseRange } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  addEntry,
  addSection,
  digestOf,
  entryLines,
  type FirewallDocument,
  removeLine,
  removeSection,
  type Section,
  type SetMember,
  sections,
  setEntry,
} from '../document.ts';
import { assertListDigest } from './change.ts';
import { renameSections, type SectionFields } from './named-sections.ts';

export interface SetMemberFields {
  readonly nomatch?: boolean | undefined;
  readonly comment?: string | undefined;
  readonly digest?: string | undefined;
}

export type SetMemberRow = Omit<SetMember, 'nomatch'> & { readonly nomatch?: 1; readonly digest: string };

export function createOrRenameIpSet(document: FirewallDocument, name: string, fields: SectionFields): void {
  if (renameSections(document, 'ipset', name, fields)) return;
  if (sections(document, 'ipset', name).length > 0) {
    throw new ParameterError({ name: msg`[firewall.setExists] IPSet '${name}' already exists` });
  }
  addSection(document, 'ipset', name, fields.comment);
}

/** The firewall applies these sets because of their names, so no reference could follow a rename. */
const implicitSets = { cluster: /^blacklist$/i, guest: /^ipfilter-net\d+$/i };

/** Throws if the rename would stop a set from filtering. */
export function assertKeepsFiltering(
  owner: 'cluster' | 'guest',
  name: string,
  { rename }: SectionFields,
): void {
  if (rename === undefined || !implicitSets[owner].test(rename) || implicitSets[owner].test(name)) return;
  throw new RyokanError(
    'state',
    msg`[firewall.implicitSetRenamed] the IP set '${rename}' filters traffic only under this name. To stop filtering, remove the IP set`,
  );
}

export function removeSet(document: FirewallDocument, name: string, force: boolean): void {
  const found = requireIpSet(document, name);
  if (!force && entryLines(document, 'ipset', name).length > 0) {
    throw new RyokanError('state', msg`[firewall.setNotEmpty] IPSet '${name}' is not empty`);
  }
  for (const section of found) removeSection(document, section as unknown as Section);
}

export function listMembers(document: FirewallDocument, name: string): SetMemberRow[] {
  requireIpSet(document, name);
  const lines = entryLines(document, 'ipset', name);
  const digest = digestOf(lines);
  return lines
    .flatMap(({ entry }) => entry ?? [])
    .map(({ nomatch, ...entry }) => ({ ...entry, ...(nomatch ? { nomatch: 1 as const } : {}), digest }));
}

export function memberOf(document: FirewallDocument, name: string, cidr: string): SetMemberRow {
  const wanted = normalizeMember(cidr);
  const found = listMembers(document, name).find((member) => normalizeMember(member.cidr) === wanted);
  if (!found) throw noSuchMember();
  return found;
}

export function addMember(
  document: FirewallDocument,
  name: string,
  cidr: string,
  fields: SetMemberFields,
): void {
  requireIpSet(document, name);
  if (/\/0+$/.test(cidr)) {
    throw new ParameterError({
      cidr: msg`[firewall.zeroPrefix] a zero prefix is not allowed in ipset entries`,
    });
  }
  if (
    entryLines(document, 'ipset', name).some(
      ({ entry }) => normalizeMember(entry?.cidr ?? '') === normalizeMember(cidr),
    )
  ) {
    throw new ParameterError({ cidr: msg`[firewall.memberExists] address '${cidr}' already exists` });
  }
  addEntry(document, 'ipset', { cidr, nomatch: fields.nomatch === true, comment: fields.comment }, { name });
}

/** Updates a member. Omitted fields are cleared, as API clients expect. */
export function changeMember(
  document: FirewallDocument,
  name: string,
  cidr: string,
  fields: SetMemberFields,
): void {
  const line = lineOf(document, name, cidr, fields.digest);
  setEntry('ipset', line, {
    cidr: line.entry?.cidr ?? cidr,
    nomatch: fields.nomatch === true,
    comment: fields.comment,
  });
}

export function removeMember(
  document: FirewallDocument,
  name: string,
  cidr: string,
  digest: string | undefined,
): void {
  removeLine(document, 'ipset', lineOf(document, name, cidr, digest));
}

function lineOf(document: FirewallDocument, name: string, cidr: string, digest: string | undefined) {
  requireIpSet(document, name);
  const lines = entryLines(document, 'ipset', name);
  assertListDigest(lines, digest);
  const line = lines.find(({ entry }) => normalizeMember(entry?.cidr ?? '') === normalizeMember(cidr));
  if (!line) throw noSuchMember();
  return line;
}

const noSuchMember = () => new ParameterError({ cidr: msg`[firewall.noMember] no such IP/Network` });

/** Returns the canonical form of an address, or the lowercase name of an alias. */
function normalizeMember(cidr: string): string {
  const range = parseRange(cidr);
  return range ? formatRange(range) : cidr.toLowerCase();
}

function requireIpSet(document: FirewallDocument, name: string): Section<'ipset'>[] {
  const found = sections(document, 'ipset', name);
  if (found.length === 0) throw new RyokanError('not-found', msg`[firewall.noSet] no such IPSet '${name}'`);
  return found;
}
