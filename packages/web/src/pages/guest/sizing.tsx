/** The server's verdicts on the size of guests, for the guest list. */
import { type GuestUsage, guestUsage } from '@ryokan/api/methods/guests/guest-usage.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useMemo } from 'react';
import { useCall } from '../../api/query.ts';
import type { Resource } from '../../api/rows.ts';
import type { Column } from '../../components/tables/data-table.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';

export function useSizing(enabled: boolean) {
  const t = useT();
  const answer = useCall(guestUsage, {}, { enabled, everyMs: 30_000 });
  const verdicts = useMemo(
    () => new Map<number | undefined, GuestUsage>(answer.data?.map((row) => [row.vmid, row])),
    [answer.data],
  );
  const reasonOf = ({ vmid }: Resource) => {
    const verdict = verdicts.get(vmid);
    return verdict && localized(textIn(verdict, 'reason') ?? '');
  };
  const column: Column<Resource> = {
    key: 'sizing',
    title: t('sizing.reason'),
    width: 'min(26rem, 32vw)',
    render: (row) => <span title={reasonOf(row)}>{reasonOf(row)}</span>,
  };
  return { answer, verdicts, column };
}
