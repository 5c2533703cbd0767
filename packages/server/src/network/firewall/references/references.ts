/** Finds the places where a document names an alias, an IP set or a security group, and what each name means there. */
import { type AddressPart, type Scope, splitAddresses } from '../address-spec.ts';
import type { FirewallNameScope } from '../compile-rule.ts';
import { entries, entryLines, type FirewallDocument, type Line, sections, setEntry } from '../document.ts';
import type { Rule } from '../rule.ts';

export type NameKind = 'alias' | 'ipset' | 'group';

export interface FirewallName {
  readonly kind: NameKind;
  readonly name: string;
  readonly scope?: Scope | undefined;
}

export interface Reference extends FirewallName {
  /** The rule, the security group or the IP set that contains the reference. */
  readonly place:
    | { readonly kind: 'rule'; readonly pos: number }
    | { readonly kind: 'group' | 'ipset'; readonly name: string };
  /** Rewrites the reference in its document. */
  replace(name: string, scope: Scope | undefined): void;
}

export const isSameName = (name: string, other: string): boolean =>
  name.toLowerCase() === other.toLowerCase();

/** Returns the names of one kind that a document defines. */
export const definedNames = (document: FirewallDocument, kind: NameKind): string[] =>
  kind === 'alias'
    ? entries(document, 'aliases').map(({ name }) => name)
    : sections(document, kind).flatMap(({ name }) => name ?? []);

export const defines = (document: FirewallDocument | undefined, { kind, name }: FirewallName): boolean =>
  document !== undefined && definedNames(document, kind).some((other) => isSameName(name, other));

/** Returns where a name is defined, or undefined if it is unknown. Only the datacenter has security groups. */
export function scopeOf({ dc, guest }: FirewallNameScope, wanted: FirewallName): Scope | undefined {
  const allows = (scope: Scope) => (wanted.scope ?? scope) === scope;
  if (wanted.kind !== 'group' && allows('guest') && defines(guest, wanted)) return 'guest';
  if (allows('dc') && defines(dc, wanted)) return 'dc';
  return wanted.kind === 'ipset' && allows('sdn') && dc.sdnSet?.(wanted.name) ? 'sdn' : undefined;
}

/** Includes disabled and invalid rules, because a user may enable or correct them later. */
export function referencesOf(document: FirewallDocument): Reference[] {
  const named = <K extends 'group' | 'ipset'>(kind: K) =>
    sections(document, kind).flatMap(({ name = '', lines }) =>
      lines.map((line) => ({ line, place: { kind, name } })),
    );
  return [
    ...entryLines(document, 'rules').flatMap((line, pos) => inRule(line, { kind: 'rule', pos })),
    ...named('group').flatMap(({ line, place }) => inRule(line, place)),
    ...named('ipset').flatMap(({ line, place }) =>
      inAddresses(
        place,
        () => line.entry?.cidr,
        (cidr) => line.entry && setEntry('ipset', line, { ...line.entry, cidr }),
      ),
    ),
  ];
}

function inRule(line: Line<Rule>, place: Reference['place']): Reference[] {
  const set = (change: Partial<Rule>) => line.entry && setEntry('rules', line, { ...line.entry, ...change });
  if (line.entry?.type === 'group')
    return [{ kind: 'group', name: line.entry.action, place, replace: (action) => set({ action }) }];
  return (['source', 'dest'] as const).flatMap((field) =>
    inAddresses(
      place,
      () => line.entry?.[field],
      (text) => set({ [field]: text }),
    ),
  );
}

function inAddresses(
  place: Reference['place'],
  read: () => string | undefined,
  write: (text: string) => void,
): Reference[] {
  const items = () => read()?.split(',') ?? [];
  return items().flatMap((item, index) => {
    const part = parsePart(item);
    if (!part || part.kind === 'range') return [];
    const replace: Reference['replace'] = (name, scope) => {
      const text = `${part.kind === 'ipset' ? '+' : ''}${scope ? `${scope}/` : ''}${name}`;
      write(items().with(index, text).join(','));
    };
    return [{ ...part, place, replace }];
  });
}

function parsePart(text: string): AddressPart | undefined {
  try {
    return splitAddresses(text)[0];
  } catch {
    return undefined;
  }
}
