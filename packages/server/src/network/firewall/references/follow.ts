/** Keeps each reference pointing at the same definition when a document renames or removes definitions. */
import type { Caller } from '../../../access/caller.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { viewAfter } from '../../../config-store/hooks/transaction-hooks.ts';
import type { Write } from '../../../config-store/store.ts';
import { withSdnSets } from '../../sdn/ipam/ip-sets.ts';
import {
  entryLines,
  type FirewallDocument,
  formatDocument,
  parseDocument,
  sections,
  setEntry,
  setHeader,
} from '../document.ts';
import { clusterFirewall, readDocument, withLocalNetwork } from '../documents.ts';
import { definedNames, defines, isSameName, type NameKind, referencesOf, scopeOf } from './references.ts';
import { assertUnused, type Documents, firewallPaths, vmidOfFirewall } from './users.ts';

export interface Rename {
  readonly kind: NameKind;
  readonly from: string;
  readonly to: string;
}

/** An edit of the datacenter's or a guest's document. */
export interface DefinitionEdit {
  readonly path: string;
  readonly before: FirewallDocument;
  readonly after: FirewallDocument;
}

/** Adds the names that exist without a definition. `local_network` gets a placeholder, because only the rule loader needs its value. */
export const datacenterNames = (store: Documents, document: FirewallDocument): FirewallDocument =>
  withSdnSets(store, withLocalNetwork(document, ['0.0.0.0/0']));

/** Returns the documents that can see the edited definitions and mention one of the names. */
function affectedDocuments(store: Documents, edit: DefinitionEdit, names: readonly string[]) {
  const others = edit.path === clusterFirewall ? firewallPaths(store).slice(1) : [];
  const dc = edit.path === clusterFirewall ? undefined : readDocument(store, clusterFirewall);
  const scopesOf = (path: string, document: FirewallDocument, edited: FirewallDocument) => ({
    dc: withSdnSets(store, dc ?? edited),
    guest: dc ? edited : vmidOfFirewall(path) === undefined ? undefined : document,
  });
  return [
    { path: edit.path, document: edit.after },
    ...others.flatMap((path) => {
      const text = store.get(path)?.text ?? '';
      const isMentioned = names.some((name) => text.toLowerCase().includes(name.toLowerCase()));
      return isMentioned ? [{ path, document: parseDocument(text) }] : [];
    }),
  ].map(({ path, document }) => ({
    path,
    document,
    before: scopesOf(path, document, edit.before),
    after: scopesOf(path, document, edit.after),
  }));
}

const editedScope = ({ path }: DefinitionEdit) => (path === clusterFirewall ? 'dc' : 'guest');

/**
 * Rewrites the references in `edit.after`, and returns the writes for the other documents. A reference gets a scope
 * only if it would otherwise mean another definition, as when a guest has its own alias with the new name.
 */
export function followRename(store: Documents, edit: DefinitionEdit, { kind, from, to }: Rename): Write[] {
  if (isSameName(from, to)) return [];
  return affectedDocuments(store, edit, [from, to]).flatMap(({ path, document, before, after }) => {
    const text = formatDocument(document);
    for (const reference of referencesOf(document)) {
      const target = reference.kind === kind ? scopeOf(before, reference) : undefined;
      if (!target) continue;
      const name = target === editedScope(edit) && isSameName(reference.name, from) ? to : reference.name;
      const scope = scopeOf(after, { ...reference, name }) === target ? reference.scope : target;
      if (name !== reference.name || scope !== reference.scope) reference.replace(name, scope);
    }
    const changed = formatDocument(document);
    return path === edit.path || changed === text ? [] : [{ path, text: changed }];
  });
}

/** Throws if the edit removes a definition that is in use, even if its users would fall back to another one. */
export function assertRemovedUnused(store: Documents, caller: Pick<Caller, 'can'>, edit: DefinitionEdit) {
  for (const kind of ['alias', 'ipset', 'group'] as const) {
    const kept = new Set(definedNames(edit.after, kind).map((name) => name.toLowerCase()));
    for (const name of definedNames(edit.before, kind).filter((old) => !kept.has(old.toLowerCase()))) {
      const uses = affectedDocuments(store, edit, [name]).flatMap(({ path, document, before }) =>
        referencesOf(document)
          .filter((reference) => reference.kind === kind && isSameName(reference.name, name))
          .filter((reference) => scopeOf(before, reference) === editedScope(edit))
          .map(({ place }) => ({ path, place })),
      );
      assertUnused(store, caller, name, uses);
    }
  }
}

/** Throws if a rule uses a generated IP set of one of these VNets. Their own rules are removed with them. */
export function assertVnetSetsUnused(
  store: Documents,
  caller: Pick<Caller, 'can'>,
  removed: readonly string[],
  remaining: readonly string[],
): void {
  if (removed.length === 0) return;
  const dc = withSdnSets(store, readDocument(store, clusterFirewall));
  const uses = firewallPaths(store).flatMap((path) => {
    const vnet = catalog.vnetFirewall.match(path)?.word;
    if (vnet !== undefined && !remaining.includes(vnet)) return [];
    const document = readDocument(store, path);
    const names = { dc, guest: vmidOfFirewall(path) === undefined ? undefined : document };
    return referencesOf(document)
      .filter(({ name }) => removed.some((id) => name.startsWith(`${id}-`)))
      .filter((reference) => scopeOf(names, reference) === 'sdn')
      .map(({ name, place }) => ({ name, path, place }));
  });
  for (const id of removed)
    assertUnused(
      store,
      caller,
      id,
      uses.filter(({ name }) => name.startsWith(`${id}-`)),
    );
}

/**
 * Returns the writes that revert renames of the datacenter's definitions in all other documents, including the rules
 * that were added since. The caller reverts the datacenter's document.
 */
export function revertedReferences(store: Documents, renames: readonly Rename[]): Write[] {
  let writes: Write[] = [];
  let before = readDocument(store, clusterFirewall);
  for (const { kind, from, to } of renames.toReversed()) {
    // The rename was recorded, but has not taken place.
    if (defines(before, { kind, name: from })) continue;
    const after = parseDocument(formatDocument(before));
    for (const line of kind === 'alias' ? entryLines(after, 'aliases') : [])
      if (line.entry && isSameName(line.entry.name, to))
        setEntry('aliases', line, { ...line.entry, name: from });
    for (const section of kind === 'alias' ? [] : sections(after, kind, to)) {
      section.name = from;
      setHeader(section, section.comment);
    }
    const view = { ...viewAfter(store, writes), list: (prefix: string) => store.list(prefix) };
    const added = followRename(view, { path: clusterFirewall, before, after }, { kind, from: to, to: from });
    writes = [...new Map([...writes, ...added].map((write) => [write.path, write])).values()];
    before = after;
  }
  return writes;
}
