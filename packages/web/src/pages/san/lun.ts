/** Describes what a LUN holds, and what may be done with it. */
import type { SanLun } from '@ryokan/api/methods/storage/san.ts';
import { guestNameOf } from '../../api/guest-names.ts';
import type { Translate } from '../../i18n/index.ts';

export const holdsVmfs = ({ detail = '' }: SanLun): boolean => /vmfs/i.test(detail);

/** Returns the storage, guest or program that uses the LUN. */
export const userOf = (lun: SanLun): string | undefined =>
  lun['used-by-storage'] ??
  (lun['used-by-guest'] ? guestNameOf(lun['used-by-guest']) : lun['used-by-process']);

export function contentOf(lun: SanLun, t: Translate): string {
  const user = userOf(lun);
  if (user) return t('san.usedBy', { user });
  if (lun.usage === 'unused') return t('san.empty');
  if (holdsVmfs(lun)) return t('san.vmfs');
  if (lun.vgname) return t('san.group', { name: lun.vgname });
  if (lun.detail === 'unreadable') return t('san.unreadable');
  return lun.detail && lun.detail !== 'data' ? `${t('san.data')} (${lun.detail})` : t('san.data');
}

export const pathsOf = (
  lun: Pick<SanLun, 'paths-active' | 'paths-total' | 'paths-expected'>,
  t: Translate,
): string =>
  t('san.paths', {
    active: lun['paths-active'] ?? '?',
    total: Math.max(lun['paths-total'] ?? 0, lun['paths-expected'] ?? 0) || '?',
  });
