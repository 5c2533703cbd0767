import { useNodeNames } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { isGuest, labelOf, type Resource } from '../../../api/rows.ts';
import type { RowActions } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { guestMenu } from './guest-menu.ts';

export function useGuestRowMenu(): RowActions<Resource> {
  const t = useT();
  const can = useCan();
  const nodes = useNodeNames().length;
  return { nameOf: labelOf, entries: (row) => (isGuest(row) ? guestMenu(row, { can, t, nodes }) : []) };
}
