/** The audit log page and its filters. */

import { Button, FormSelect, FormSelectOption, SearchInput } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { auditList, auditVerify } from '@ryokan/api/methods/access/audit.ts';
import { textsIn } from '@ryokan/api/text.ts';
import { useDeferredValue, useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';
import { describeCall, rawCall, resultBadge, resultKeys, verbWords } from './audit-text.ts';

type Row = ResultOf<typeof auditList>[number];
type Verdict = ResultOf<typeof auditVerify>;

const results = ['ok', 'refused', 'failed'] as const;
const methods = ['POST', 'PUT', 'DELETE', 'GET'] as const;
const maxRecords = 500;

export default function Audit() {
  const t = useT();
  const [user, setUser] = useState('');
  const [path, setPath] = useState('');
  const [result, setResult] = useState('');
  const [method, setMethod] = useState('');
  const typed = { user: useDeferredValue(user.trim()), path: useDeferredValue(path.trim()) };
  const filter = {
    ...(typed.user ? { user: `${typed.user}*` } : {}),
    ...(typed.path ? { path: typed.path } : {}),
    ...(isOneOf(results, result) ? { result } : {}),
    ...(isOneOf(methods, method) ? { method } : {}),
  };
  const auditQuery = useCall(auditList, { ...filter, limit: maxRecords }, { everyMs: 15_000 });
  const query = new URLSearchParams(filter).toString();
  return (
    <Loaded answer={auditQuery}>
      {(records) => (
        <DataTable<Row>
          wraps
          label={t('tab.audit')}
          rows={records}
          rowKey={({ seq }) => String(seq)}
          columns={[
            {
              key: 'time',
              title: t('audit.time'),
              width: 'min(9rem, 19vw)',
              render: ({ time }) => <Time at={Math.floor(time / 1000)} />,
            },
            {
              key: 'user',
              title: t('column.user'),
              width: 'min(15rem, 24vw)',
              render: ({ user: name, from }) => (
                <>
                  <div className="ry-id">{name || t('audit.nobody')}</div>
                  <div className="ry-subtle">{from}</div>
                </>
              ),
            },
            { key: 'action', title: t('audit.action'), render: (row) => <Action row={row} /> },
            {
              key: 'result',
              title: t('word.result'),
              width: 'min(8rem, 23vw)',
              render: (row) => {
                const { tone, label } = resultBadge(row);
                return <Badge tone={tone}>{t(label)}</Badge>;
              },
            },
          ]}
          empty={<Empty title={t('audit.nothing')} />}
          actions={
            <>
              <SearchInput
                aria-label={t('audit.filterUser')}
                placeholder={t('audit.filterUser')}
                value={user}
                onChange={(_, value) => setUser(value)}
                onClear={() => setUser('')}
                resetButtonLabel={t('action.clear')}
              />
              <SearchInput
                aria-label={t('audit.filterPath')}
                placeholder={t('audit.filterPath')}
                value={path}
                onChange={(_, value) => setPath(value)}
                onClear={() => setPath('')}
                resetButtonLabel={t('action.clear')}
              />
              <FormSelect
                aria-label={t('word.result')}
                value={result}
                onChange={(_, value) => setResult(value)}
              >
                <FormSelectOption value="" label={t('audit.allResults')} />
                {results.map((option) => (
                  <FormSelectOption key={option} value={option} label={t(resultKeys[option])} />
                ))}
              </FormSelect>
              <FormSelect
                aria-label={t('audit.method')}
                value={method}
                onChange={(_, value) => setMethod(value)}
              >
                <FormSelectOption value="" label={t('audit.allMethods')} />
                {methods.map((option) => (
                  <FormSelectOption key={option} value={option} label={t(verbWords[option])} />
                ))}
              </FormSelect>
              <Button
                size="sm"
                variant="secondary"
                component="a"
                href={`/api2/json/cluster/audit/export${query ? `?${query}` : ''}`}
                download
              >
                {t('audit.export')}
              </Button>
              <VerifyButton />
            </>
          }
        />
      )}
    </Loaded>
  );
}

function VerifyButton() {
  const t = useT();
  const format = useFormat();
  const [verdict, setVerdict] = useState<Verdict>();
  const verify = () => run(t('audit.verifyFailed'), async () => setVerdict(await api.call(auditVerify, {})));
  return (
    <>
      <Button size="sm" variant="secondary" onClick={() => void verify()}>
        {t('audit.verify')}
      </Button>
      {verdict ? (
        <Alert
          isInline
          isPlain
          variant={verdict.ok ? 'success' : 'danger'}
          title={verdict.ok ? t('audit.whole', { count: format.number(verdict.records) }) : t('audit.broken')}
        >
          {textsIn(verdict, 'problems').map(localized).join('\n')}
        </Alert>
      ) : null}
    </>
  );
}

const isOneOf = <T extends string>(values: readonly T[], text: string): text is T =>
  (values as readonly string[]).includes(text);

function Action({ row }: { row: Row }) {
  const t = useT();
  const [isOpen, setOpen] = useState(false);
  const { text, details } = describeCall(row);
  const { agent, upid, reason } = row;
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary title={t('word.details')}>
        {text} <span className="ry-subtle">{details}</span>
        <div lang="en">{reason}</div>
      </summary>
      {(isOpen ? [...rawCall(row), agent, upid].filter(Boolean) : []).map((line) => (
        <div key={line} className="ry-id" lang="en">
          {line}
        </div>
      ))}
    </details>
  );
}
