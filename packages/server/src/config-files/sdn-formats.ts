/** The formats of the files in /etc/pve/sdn. Rules that span objects are checked when they are applied. */
import { kinds } from '../network/sdn/config/kinds.ts';
import type { SectionFormat } from './section-formats.ts';

export function sdnFormat(path: string): SectionFormat | undefined {
  const types = Object.values(kinds)
    .filter((kind) => kind.path === path)
    .flatMap((kind) =>
      Object.entries(kind.types).map(
        ([type, { required }]) => [type, { id: kind.id, fields: kind.fields, required }] as const,
      ),
    );
  return types.length > 0 ? { types: Object.fromEntries(types) } : undefined;
}
