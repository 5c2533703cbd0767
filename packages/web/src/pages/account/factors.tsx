/** Lists and manages the current user's second factors. */
import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { tfaUser } from '@ryokan/api/methods/access/access-tfa.ts';
import { useState } from 'react';
import { useCall } from '../../api/query.ts';
import { useSession } from '../../api/session.ts';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { DataTable } from '../../components/tables/data-table.tsx';
import { Time } from '../../components/time.tsx';
import { useT } from '../../i18n/index.ts';
import { AddKeyDialog, AddRecoveryDialog, AddTotpDialog, RemoveFactorDialog } from './factor-dialogs.tsx';
import { kindText } from './kinds.ts';

type Factor = ResultOf<typeof tfaUser>[number];
type OpenDialog = 'totp' | 'webauthn' | 'recovery' | Factor;

export function Factors() {
  const t = useT();
  const userid = useSession()?.username ?? '';
  const query = useCall(tfaUser, { userid });
  const [open, setOpen] = useState<OpenDialog>();
  const close = () => setOpen(undefined);
  const hasRecovery = (query.data ?? []).some(({ type }) => type === 'recovery');
  return (
    <>
      <Loaded answer={query}>
        {(factors) => (
          <DataTable<Factor>
            label={t('account.factors')}
            rows={factors}
            rowKey={({ id }) => id}
            initialSort={{ key: 'created' }}
            columns={[
              { key: 'type', title: t('word.type'), render: ({ type }) => kindText(t, type) },
              {
                key: 'description',
                title: t('word.description'),
                render: ({ description, left }) =>
                  left === undefined ? description : t('account.remainingKeys', { count: left }),
              },
              {
                key: 'created',
                title: t('account.created'),
                width: '10rem',
                wide: true,
                sort: ({ created }) => created,
                render: ({ created }) => <Time at={created} />,
              },
            ]}
            menu={{
              nameOf: ({ description, type }) => description || kindText(t, type),
              entries: (factor) => [
                { key: 'remove', label: t('action.remove'), danger: true, onClick: () => setOpen(factor) },
              ],
            }}
            empty={<Empty title={t('account.noFactors')}>{t('account.noFactorsBody')}</Empty>}
            actions={
              <>
                <Button size="sm" variant="primary" onClick={() => setOpen('totp')}>
                  {t('account.addTotp')}
                </Button>
                <Button size="sm" variant="secondary" onClick={() => setOpen('webauthn')}>
                  {t('account.addKey')}
                </Button>
                <Button
                  size="sm"
                  variant="secondary"
                  isDisabled={hasRecovery}
                  onClick={() => setOpen('recovery')}
                >
                  {t('account.addRecovery')}
                </Button>
              </>
            }
          />
        )}
      </Loaded>
      {open === 'totp' ? <AddTotpDialog userid={userid} onClose={close} /> : null}
      {open === 'webauthn' ? <AddKeyDialog userid={userid} onClose={close} /> : null}
      {open === 'recovery' ? <AddRecoveryDialog userid={userid} onClose={close} /> : null}
      {typeof open === 'object' ? <RemoveFactorDialog userid={userid} id={open.id} onClose={close} /> : null}
    </>
  );
}
