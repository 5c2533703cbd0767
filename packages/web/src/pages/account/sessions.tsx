/** Lists the user's own sessions. Users who can manage other users also see their sessions. */

import type { ResultOf } from '@ryokan/api/method.ts';
import { sessionEnd, sessionEndAll, sessionList } from '@ryokan/api/methods/access/access-sessions.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { run } from '../../api/run.ts';
import { api, useSession } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { DataTable } from '../../components/tables/data-table.tsx';
import { Time } from '../../components/time.tsx';
import { CheckField } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import { kindText } from './kinds.ts';

type Row = ResultOf<typeof sessionList>[number];

export function Sessions() {
  const t = useT();
  const query = useCall(sessionList, {}, { everyMs: 30_000 });
  const end = (id: string) =>
    run(t('account.endFailed'), async () => {
      await api.call(sessionEnd, { id });
      await invalidate(sessionList);
    });
  const [ending, setEnding] = useState<Row>();
  const [endingUser, setEndingUser] = useState<string>();
  return (
    <>
      {endingUser ? <EndAllDialog userid={endingUser} onClose={() => setEndingUser(undefined)} /> : null}
      {ending ? <EndSessionDialog session={ending} onClose={() => setEnding(undefined)} /> : null}
      <Loaded answer={query}>
        {(sessions) => (
          <DataTable<Row>
            label={t('account.sessions')}
            rows={sessions}
            rowKey={({ id }) => id}
            filterBy={({ userid, remote, agent }) => [userid, remote, agent]}
            initialSort={{ key: 'created', descending: true }}
            columns={[
              {
                key: 'userid',
                title: t('column.user'),
                sort: ({ userid }) => userid,
                render: ({ userid, current }) => (
                  <span className="ry-inline-list">
                    <span className="ry-id">{userid}</span>
                    {current ? <Badge tone="good">{t('account.thisSession')}</Badge> : null}
                  </span>
                ),
              },
              {
                key: 'remote',
                title: t('account.address'),
                sort: ({ remote }) => remote,
                render: ({ remote }) => <span className="ry-id">{remote}</span>,
              },
              { key: 'agent', title: t('account.agent'), wide: true, render: ({ agent }) => agent || '–' },
              {
                key: 'tfa',
                title: t('account.factor'),
                width: '9rem',
                wide: true,
                render: ({ tfa }) => (tfa ? kindText(t, tfa) : '–'),
              },
              {
                key: 'created',
                title: t('account.since'),
                width: '9rem',
                wide: true,
                sort: ({ created }) => created,
                render: ({ created }) => <Time at={created} />,
              },
              {
                key: 'seen',
                title: t('account.seen'),
                width: '9rem',
                wide: true,
                sort: ({ seen }) => seen,
                render: ({ seen }) => <Time at={seen} />,
              },
            ]}
            menu={{
              nameOf: ({ userid, remote }) => `${userid} ${remote}`,
              entries: (row) => [
                ...(row.current
                  ? []
                  : [
                      {
                        key: 'end',
                        label: t('account.end'),
                        danger: true,
                        onClick: () => (row.tokens?.length ? setEnding(row) : void end(row.id)),
                      },
                    ]),
                {
                  key: 'end-all',
                  label: t('account.endAll'),
                  danger: true,
                  onClick: () => setEndingUser(row.userid),
                },
              ],
            }}
            empty={<Empty title={t('account.noSessions')} />}
          />
        )}
      </Loaded>
    </>
  );
}

/** Offers to remove the API tokens that the session has created. */
function EndSessionDialog({ session, onClose }: { session: Row; onClose: () => void }) {
  const t = useT();
  const [tokens, setTokens] = useState(true);
  return (
    <ConfirmDialog
      title={t('account.end')}
      confirm={t('account.end')}
      onClose={onClose}
      request={requestOf(sessionEnd, { id: session.id, tokens })}
      refresh={[sessionList]}
    >
      <CheckField
        id="session-tokens"
        label={t('account.endTokens')}
        help={session.tokens?.join(', ') ?? ''}
        value={tokens}
        onChange={setTokens}
      />
    </ConfirmDialog>
  );
}

/** The tokens stay by default, because they include those of all earlier sessions, on which automation may depend. */
function EndAllDialog({ userid, onClose }: { userid: string; onClose: () => void }) {
  const t = useT();
  const isSelf = useSession()?.username === userid;
  const [tokens, setTokens] = useState(false);
  return (
    <ConfirmDialog
      title={t('account.endAll')}
      confirm={t('account.endAll')}
      onClose={onClose}
      request={requestOf(sessionEndAll, { userid, tokens })}
      refresh={[sessionList]}
    >
      <p>{isSelf ? t('account.endAllOwn') : t('account.endAllBody', { user: userid })}</p>
      <CheckField
        id="user-tokens"
        label={t('account.endAllTokens')}
        help={t('account.endAllTokensHelp')}
        value={tokens}
        onChange={setTokens}
      />
    </ConfirmDialog>
  );
}
