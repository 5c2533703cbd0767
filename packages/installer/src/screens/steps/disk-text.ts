/** Describes a disk so that the user can tell it from the others. */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { describeContents } from '../../inventory/describe.ts';
import type { Disk } from '../../inventory/inventory.ts';
import type { Translate } from '../form/rows.ts';

/** The serial number precedes the model, because a long line is cut at its end. */
export const diskIdentity = ({ name, sizeBytes, model, serial }: Disk, t: Translate): string =>
  [
    name.padEnd(7),
    readableSize(sizeBytes).padStart(10),
    ` S/N ${serial ?? t('unknown', '不明')} `,
    model ?? t('unknown model', 'モデル不明'),
  ].join(' ');

export function diskContents({ contents, installation }: Disk, t: Translate): string {
  if (contents.length === 0) return t('Empty', '空');
  // Named contents say most about a disk, so they come first.
  const sorted = contents.toSorted((a, b) => Number(!a.name) - Number(!b.name));
  const list = t(describeContents(sorted, 'en'), describeContents(sorted, 'ja'));
  return installation === undefined
    ? t(`Contains: ${list}`, `データあり: ${list}`)
    : t(`Contains a Ryokan node: ${list}`, `Ryokan がインストール済み: ${list}`);
}

export const unavailableReason = (reason: NonNullable<Disk['unavailable']>, t: Translate): string =>
  ({
    medium: t('installation medium', 'インストールメディア'),
    'read-only': t('read-only', '読み取り専用'),
    mounted: t('mounted', 'マウント中'),
  })[reason];
