/** Menu entries that many tables share. */
import type { Translate } from '../../i18n/index.ts';
import type { MenuEntry } from './row-menu.tsx';

export const editAndRemoveEntries = (
  t: Translate,
  onChoose: (mode: 'edit' | 'remove') => void,
): MenuEntry[] => [
  { key: 'edit', label: t('action.edit'), onClick: () => onChoose('edit') },
  { key: 'remove', label: t('action.remove'), danger: true, onClick: () => onChoose('remove') },
];
