/** Edits the datacenter's security groups. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  addSection,
  entryLines,
  type FirewallDocument,
  removeSection,
  type Section,
  sections,
} from '../document.ts';
import { renameSections, type SectionFields } from './named-sections.ts';

/** Creates a group. If `rename` is set, renames that group instead. */
export function createOrRenameGroup(document: FirewallDocument, name: string, fields: SectionFields): void {
  if (renameSections(document, 'group', name, fields)) return;
  if (sections(document, 'group', name).length > 0) {
    throw new ParameterError({ group: msg`[firewall.groupExists] Security group '${name}' already exists` });
  }
  addSection(document, 'group', name, fields.comment);
}

/** Removes a group. Throws 'state' if it still contains rules. */
export function removeGroup(document: FirewallDocument, name: string): void {
  const found = sections(document, 'group', name);
  if (found.length === 0)
    throw new RyokanError('not-found', msg`[firewall.noGroup] no such security group '${name}'`);
  if (entryLines(document, 'group', name).length > 0) {
    throw new RyokanError('state', msg`[firewall.groupNotEmpty] Security group '${name}' is not empty`);
  }
  for (const section of found) removeSection(document, section as unknown as Section);
}
