import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeAptChangelog } from '@ryokan/api/methods/node/package-history.ts';
import {
  nodeAptLastCheck,
  nodeAptRefresh,
  nodeAptStatus,
  nodeAptUpdates,
  nodeAptUpgrade,
} from '@ryokan/api/methods/node/packages.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { CodeBlock } from '../../../components/code-block.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField } from '../../../forms/fields.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { CleanupDialog } from './cleanup-dialog.tsx';
import { KernelNotice } from './kernel-notice.tsx';
import { useUpdateTasks } from './use-update-tasks.ts';
import './updates.css';

type Update = ResultOf<typeof nodeAptUpdates>[number];
type Status = ResultOf<typeof nodeAptStatus>;

export function Available({ node }: { node: string }) {
  const t = useT();
  const mayModify = useCan()(`/nodes/${node}`, 'Sys.Modify');
  const answer = useCall(nodeAptStatus, { node });
  if (!answer.data && !answer.error) return <Checking node={node} mayModify={mayModify} />;
  return (
    <Loaded answer={answer}>
      {(status) => (
        <div className="ry-updates">
          <Notices node={node} status={status} mayModify={mayModify} />
          <div className="ry-updates-table">
            {mayModify ? (
              <UpdateTable node={node} status={status} />
            ) : (
              <Empty title={t('updates.counts', { updates: status.updates, security: status.security })}>
                {t('updates.needsModify')}
              </Empty>
            )}
          </div>
        </div>
      )}
    </Loaded>
  );
}

/** Is shown while apt works, which can take several seconds. An empty list is omitted, because it may no longer be true. */
function Checking({ node, mayModify }: { node: string; mayModify: boolean }) {
  const t = useT();
  const { data, error } = useCall(nodeAptLastCheck, { node }, { enabled: mayModify });
  if (mayModify && !data && !error) return <Loading />;
  const { time, updates = [] } = data ?? {};
  return (
    <div className="ry-updates">
      <div className="ry-updates-notices">
        <Alert isInline variant="info" title={t('updates.checking')} />
      </div>
      {time !== undefined && updates.length > 0 ? (
        <div className="ry-updates-table">
          <DataTable<Update>
            {...tableOf(t, updates)}
            empty={null}
            actions={
              <span>
                {t('updates.lastCheck')} <Time at={time} />
              </span>
            }
          />
        </div>
      ) : null}
    </div>
  );
}

function Notices({ node, status, mayModify }: { node: string; status: Status; mayModify: boolean }) {
  const t = useT();
  const readOnly = textIn(status, 'read-only');
  const { installing, broken, held } = status;
  const notices = [
    [readOnly, 'info', localized(readOnly ?? ''), ''],
    [installing, 'info', t('updates.installing'), ''],
    [!installing && broken.length > 0, 'danger', t('updates.broken'), broken.join(', ')],
    [status['refresh-error'], 'warning', t('updates.refreshFailed'), status['refresh-error']],
    [
      !readOnly && !status['refresh-error'] && status['lists-outdated'],
      'warning',
      t('updates.outdatedLists'),
      '',
    ],
    [status['reboot-required'], 'warning', t('updates.rebootRequired'), status['reboot-packages'].join(', ')],
    [held.length > 0, 'info', t('updates.held'), held.join(', ')],
  ] as const;
  return (
    <div className="ry-updates-notices">
      {notices
        .filter(([isShown]) => isShown)
        .map(([, variant, title, body]) => (
          <Alert key={title} isInline variant={variant} title={title}>
            {body || undefined}
          </Alert>
        ))}
      <KernelNotice node={node} status={status} mayModify={mayModify} />
    </div>
  );
}

const columnsOf = (t: Translate): Column<Update>[] => [
  {
    key: 'package',
    title: t('updates.package'),
    sort: (row) => row.Package,
    render: (row) => <span className="ry-id">{row.Package}</span>,
  },
  { key: 'installed', title: t('updates.installed'), wide: true, render: (row) => row.OldVersion },
  { key: 'candidate', title: t('updates.candidate'), render: (row) => row.Version },
  {
    key: 'origin',
    title: t('updates.origin'),
    width: '8rem',
    sort: (row) => (row.Security ? '' : row.Origin),
    render: (row) => (row.Security ? <Badge tone="warn">{t('updates.security')}</Badge> : row.Origin),
  },
  { key: 'title', title: t('word.description'), width: '30%', wide: true, render: (row) => row.Title },
];

const tableOf = (t: Translate, rows: Update[]) => ({
  label: t('tab.updates'),
  rows,
  rowKey: (row: Update) => `${row.Package}:${row.Arch}`,
  filterBy: (row: Update) => [row.Package, row.Title],
  initialSort: { key: 'origin' },
  columns: columnsOf(t),
});

function UpdateTable({ node, status }: { node: string; status: Status }) {
  const t = useT();
  const isBusy = useUpdateTasks(node) || status.installing === 1;
  const isDisabled = isBusy || status['read-only'] !== undefined;
  // The dialog keeps the status that it was opened with, so that it confirms what the user has seen.
  const [toInstall, setToInstall] = useState<Status>();
  const [shown, setShown] = useState<Update>();
  const [isCleaning, setCleaning] = useState(false);
  const refresh = () => void run(t('updates.refreshFailed'), () => api.call(nodeAptRefresh, { node }));
  return (
    <>
      <Loaded answer={useCall(nodeAptUpdates, { node })}>
        {(rows) => (
          <DataTable<Update>
            {...tableOf(t, rows)}
            menu={{
              nameOf: (row) => row.Package,
              entries: (row) => [
                { key: 'changelog', label: t('updates.changelog'), onClick: () => setShown(row) },
              ],
            }}
            empty={<Empty title={t('updates.none')}>{t('updates.noneBody')}</Empty>}
            actions={
              <>
                {status['last-refresh'] === undefined ? null : (
                  <span>
                    {t('updates.refreshed')} <Time at={status['last-refresh']} />
                  </span>
                )}
                <Button
                  size="sm"
                  variant="secondary"
                  isDisabled={isDisabled}
                  onClick={() => setCleaning(true)}
                >
                  {t('updates.cleanup')}
                </Button>
                <Button size="sm" variant="secondary" isDisabled={isDisabled} onClick={refresh}>
                  {t('updates.refresh')}
                </Button>
                <Button
                  size="sm"
                  isDisabled={
                    isDisabled || status.updates + status.removals.length + status.broken.length === 0
                  }
                  onClick={() => setToInstall(status)}
                >
                  {t('updates.install')}
                </Button>
              </>
            }
          />
        )}
      </Loaded>
      {toInstall ? (
        <InstallDialog node={node} status={toInstall} onClose={() => setToInstall(undefined)} />
      ) : null}
      {isCleaning ? <CleanupDialog node={node} onClose={() => setCleaning(false)} /> : null}
      {shown ? <ChangelogDialog node={node} update={shown} onClose={() => setShown(undefined)} /> : null}
    </>
  );
}

function InstallDialog({ node, status, onClose }: { node: string; status: Status; onClose: () => void }) {
  const t = useT();
  const [{ removes }, bind] = useFields({ removes: false });
  const { digest, removals, updates, security } = status;
  return (
    <ConfirmDialog
      title={t('updates.installTitle', { node })}
      confirm={t('updates.install')}
      danger={removals.length > 0}
      disabled={removals.length > 0 && !removes}
      onClose={onClose}
      request={requestOf(nodeAptUpgrade, { node, digest, 'allow-removals': removes })}
      risk={t('form.overrideRisk.blocked')}
    >
      <p>{t('updates.counts', { updates, security })}</p>
      <p>{t('updates.installBody')}</p>
      {removals.length > 0 ? (
        <CheckField
          {...bind('removes', 'allow-removals')}
          label={t('updates.removes', { packages: removals.join(', ') })}
        />
      ) : null}
    </ConfirmDialog>
  );
}

function ChangelogDialog({ node, update, onClose }: { node: string; update: Update; onClose: () => void }) {
  const t = useT();
  const { Package: name, Version: version } = update;
  return (
    <Dialog title={t('updates.changelogOf', { name })} size="large" onClose={onClose}>
      <Loaded answer={useCall(nodeAptChangelog, { node, name, version })}>
        {(text) => <CodeBlock title={version} text={text} />}
      </Loaded>
    </Dialog>
  );
}
