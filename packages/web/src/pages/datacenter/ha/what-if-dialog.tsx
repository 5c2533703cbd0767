import type { ResultOf } from '@ryokan/api/method.ts';
import { haWhatIf } from '@ryokan/api/methods/ha/ha-status.ts';
import { textIn } from '@ryokan/api/text.ts';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useCall } from '../../../api/query.ts';
import { Badge, type Tone } from '../../../components/badge.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';

type GuestOutcome = ResultOf<typeof haWhatIf>['guests'][number];
const tones: Readonly<Record<GuestOutcome['outcome'], Tone>> = {
  recovered: 'good',
  moved: 'info',
  waiting: 'warn',
  lost: 'bad',
};

const outcomeTexts = {
  recovered: 'ha.outcome.recovered',
  moved: 'ha.outcome.moved',
  waiting: 'ha.outcome.waiting',
  lost: 'ha.outcome.lost',
} as const;

/** Shows what would happen to each guest if the node failed now. This is a read-only simulation. */
export function WhatIfDialog({ node, onClose }: { node: string; onClose: () => void }) {
  const t = useT();
  const format = useFormat();
  const query = useCall(haWhatIf, { node }, { staleTime: 0 });
  return (
    <Dialog size="large" title={t('ha.whatIfTitle', { node })} onClose={onClose}>
      <Loaded answer={query}>
        {({ quorate, guests, nodes }) => (
          <>
            {quorate ? null : <Alert isInline variant="danger" title={t('ha.noQuorumWithout', { node })} />}
            {nodes
              .filter(({ memory }) => memory > 1)
              .map((full) => (
                <Alert
                  key={full.node}
                  isInline
                  variant="warning"
                  title={t('ha.fullAfter', { node: full.node, percent: format.percent(full.memory) })}
                />
              ))}
            <DataTable<GuestOutcome>
              inline
              wraps
              label={t('ha.whatIfTitle', { node })}
              rows={guests}
              rowKey={({ vmid }) => String(vmid)}
              initialSort={{ key: 'vmid' }}
              columns={[
                {
                  key: 'vmid',
                  title: t('word.guest'),
                  sort: ({ vmid }) => vmid,
                  render: ({ type, vmid, name }) => guestDisplayName({ type, vmid, name }),
                },
                {
                  key: 'outcome',
                  title: t('ha.outcome'),
                  width: 'min(20rem, 34vw)',
                  render: (guestOutcome) => {
                    const reason = localized(textIn(guestOutcome, 'reason') ?? '');
                    return (
                      <span title={reason}>
                        <Badge tone={tones[guestOutcome.outcome]}>
                          {t(outcomeTexts[guestOutcome.outcome])}
                        </Badge>{' '}
                        <span className="ry-subtle">{reason}</span>
                      </span>
                    );
                  },
                },
                {
                  key: 'target',
                  title: t('word.targetNode'),
                  width: 'min(10rem, 20vw)',
                  render: ({ target }) => target ?? '',
                },
                {
                  key: 'seconds',
                  title: t('ha.seconds'),
                  width: '8rem',
                  wide: true,
                  numeric: true,
                  render: ({ seconds }) => seconds ?? '',
                },
                {
                  key: 'outage-limit',
                  title: t('ha.outageLimit'),
                  width: '9rem',
                  wide: true,
                  numeric: true,
                  render: (guest) => guest['outage-limit'] ?? t('ha.noOutageLimit'),
                },
              ]}
              empty={
                <Empty of="guests" title={t('ha.noGuests')}>
                  {t('ha.noGuestsBody')}
                </Empty>
              }
            />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}
