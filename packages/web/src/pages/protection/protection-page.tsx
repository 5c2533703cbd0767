import { Button } from '@patternfly/react-core';
import { recoveryKeyInfo } from '@ryokan/api/methods/backup/backup-verification.ts';
import { lazy, Suspense, useEffect, useState } from 'react';
import { onTaskEnd } from '../../api/live.ts';
import { useCan } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { searchTextsOf } from '../../api/rows.ts';
import { Empty } from '../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { RootButton, useIsRoot } from '../../components/root-button.tsx';
import { DataTable } from '../../components/tables/data-table.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { useBulkSelection } from '../guest/bulk/selection.tsx';
import { protectionColumns } from './columns.tsx';
import { type GuestRow, refreshProtection, useProtectionRows } from './protection-rows.ts';
import './protection-page.css';

const RecoveryKeyDialog = lazy(() => import('../datacenter/backup/recovery-key-dialog.tsx'));
const ProtectDialog = lazy(() => import('./protect-dialog.tsx'));

/** Lists each guest with its last backup, boot test, snapshot, replica and HA state. */
export default function ProtectionPage() {
  const t = useT();
  const mayProtect = useCan()('/', 'Sys.Modify');
  const { rows, isLoading, error } = useProtectionRows();
  const key = useCall(recoveryKeyInfo, {});
  const bulk = useBulkSelection(['backup', 'snapshot']);
  const [chosen, setChosen] = useState<{ vmids: ReadonlySet<number>; isAll: boolean }>();
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    // A bulk action ends many tasks in a row.
    return onTaskEnd(() => {
      clearTimeout(timer);
      timer = setTimeout(refreshProtection, 1000);
    });
  }, []);
  if (isLoading || (key.isLoading && !key.isFetched)) return <Loading />;
  const protect = (guests: readonly GuestRow[], label: string, isAll = false) => {
    const vmids = new Set(guests.filter(({ standby }) => !standby).map(({ vmid }) => vmid));
    return (
      mayProtect && vmids.size > 0 && <Button onClick={() => setChosen({ vmids, isAll })}>{label}</Button>
    );
  };
  return (
    <div className="ry-sections">
      {error ? <ErrorNotice error={error} onRetry={refreshProtection} /> : null}
      {/* In the toolbar, this text would wrap, and the rows would jump when a selection replaces it. */}
      {key.data ? <RecoveryKey created={key.data.created} /> : null}
      <DataTable<GuestRow>
        wraps
        label={t('protection.title')}
        rows={rows}
        rowKey={({ id, uid }) => `${id} ${uid}`}
        filterBy={(row) => [...searchTextsOf(row), row.node]}
        initialSort={{ key: 'backup', descending: true }}
        columns={protectionColumns(t, rows)}
        selection={{
          ...bulk,
          actions: (guests) => (
            <>
              {protect(guests, t('protect.submit'))}
              {bulk.actions(guests)}
            </>
          ),
        }}
        actions={protect(rows, t('protect.all'), true)}
        empty={
          <Empty of="guests" title={t('coverage.none')}>
            {t('coverage.noneBody')}
          </Empty>
        }
      />
      <Suspense fallback={null}>
        {chosen ? <ProtectDialog {...chosen} onClose={() => setChosen(undefined)} /> : null}
      </Suspense>
    </div>
  );
}

/** Shows whether the recovery key has been fetched. Until then, the backups of the nodes' config would be lost with it. */
function RecoveryKey({ created }: { created: number | undefined }) {
  const t = useT();
  const format = useFormat();
  const isRoot = useIsRoot();
  const [open, setOpen] = useState(false);
  return (
    <div className="ry-page-note ry-inline-list">
      <span className="ry-subtle">
        {created === undefined
          ? t('coverage.noRecoveryKey')
          : t('recoveryKey.created', { date: format.dateTime(created) })}
      </span>
      {isRoot || created === undefined ? (
        <RootButton size="sm" variant="secondary" onClick={() => setOpen(true)}>
          {t(created === undefined ? 'recoveryKey.create' : 'recoveryKey.renew')}
        </RootButton>
      ) : null}
      <Suspense fallback={null}>
        {open ? <RecoveryKeyDialog renews={created !== undefined} onClose={() => setOpen(false)} /> : null}
      </Suspense>
    </div>
  );
}
