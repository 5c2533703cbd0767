/** Says that HA keeps a guest frozen, or has done so in the last day. */
import type { HaFreezeFields } from '@ryokan/api/schema/resource.ts';
import { textIn } from '@ryokan/api/text.ts';
import type { Guest } from '../../api/rows.ts';
import { Alert } from '../../components/feedback/alert.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';

/** Returns when and for how long the guest is or was frozen, or undefined if it was not. */
export function useFreezeTitle(row: HaFreezeFields): string | undefined {
  const t = useT();
  const format = useFormat();
  const { 'ha-frozen': isFrozen, 'ha-freeze-start': start = 0, 'ha-freeze-seconds': seconds = 0 } = row;
  if (isFrozen === undefined) return undefined;
  const values = { time: format.dateTime(start), duration: format.duration(seconds) };
  return isFrozen ? t('freeze.now', values) : t('freeze.past', values);
}

export function FreezeAlert({ guest }: { guest: Guest }) {
  const t = useT();
  const title = useFreezeTitle(guest);
  if (title === undefined) return null;
  const isFrozen = guest['ha-frozen'] === 1;
  return (
    <Alert isInline variant={isFrozen ? 'danger' : 'info'} title={title} className="ry-span">
      {localized(textIn(guest, 'ha-freeze-reason') ?? '')}{' '}
      {t(isFrozen ? 'freeze.advice' : 'freeze.continued')}
    </Alert>
  );
}
