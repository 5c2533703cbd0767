/** Lists the aliases and IP sets of a document that rules can refer to. */
import { entries, type FirewallDocument, sections } from '../document.ts';

type Reference = { type: 'alias' | 'ipset'; name: string; ref: string; scope: string; comment?: string };

export function referencesIn(document: FirewallDocument, scope: 'dc' | 'guest'): Reference[] {
  const ipsets = sections(document, 'ipset').flatMap(({ name, comment }) =>
    name === undefined
      ? []
      : [{ type: 'ipset' as const, name, ref: `+${name}`, scope, ...(comment ? { comment } : {}) }],
  );
  const names = entries(document, 'aliases').map(({ name, comment }) => ({
    type: 'alias' as const,
    name,
    ref: name,
    scope,
    ...(comment ? { comment } : {}),
  }));
  return [...ipsets, ...names];
}
