import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import {
  matchers,
  notificationTargets,
  notificationTest,
  sendmailTargets,
  smtpTargets,
} from '@ryokan/api/methods/cluster/notifications.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { toast } from '../../../components/feedback/toasts.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { useT } from '../../../i18n/index.ts';
import { useComment } from '../../../util/use-comment.ts';
import { TargetDialog } from './target-dialog.tsx';
import { type Target, targetsOf } from './targets.ts';

type Open = { readonly dialog: 'add' } | { readonly dialog: 'edit' | 'remove'; readonly target: Target };

/** Page for notification targets, which define who receives an email when a backup fails. */
export default function Notifications() {
  const t = useT();
  const commentText = useComment();
  const { data, error, refetch } = useCall(notificationTargets, {});
  const { data: rules = [] } = useCall(matchers.list, {});
  const [open, setOpen] = useState<Open>();
  const canEdit = hasAreaPrivilege('mapping', 'Mapping.Modify');
  if (error && !data)
    return (
      <div className="ry-summary">
        <ErrorNotice error={error} onRetry={refetch} />
      </div>
    );
  if (!data) return <Loading />;
  const used = new Set(rules.filter((rule) => !rule.disable).flatMap(targetsOf));
  const state = (target: Target) =>
    t(
      target.disable
        ? 'notification.disabled'
        : used.has(target.name)
          ? 'notification.used'
          : 'notification.unused',
    );
  const test = ({ name }: Target) =>
    run(t('notification.testFailed'), async () => {
      await api.call(notificationTest, { name });
      toast({ variant: 'success', title: t('notification.testSent', { name }) });
    });
  const entries = (target: Target): MenuEntry[] => [
    { key: 'test', label: t('notification.test'), onClick: () => void test(target) },
    ...(canEdit
      ? [
          {
            key: 'edit',
            label: t('action.edit'),
            onClick: () => setOpen({ dialog: 'edit' as const, target }),
          },
          {
            key: 'remove',
            label: t('action.remove'),
            danger: true,
            onClick: () => setOpen({ dialog: 'remove' as const, target }),
          },
        ]
      : []),
  ];
  const columns: Column<Target>[] = [
    { key: 'name', title: t('column.name'), sort: (target) => target.name, render: (target) => target.name },
    {
      key: 'type',
      title: t('notification.type'),
      width: '10rem',
      sort: (target) => target.type,
      render: (target) => t(target.type === 'smtp' ? 'notification.smtp' : 'notification.sendmail'),
    },
    { key: 'state', title: t('notification.receives'), sort: state, render: state },
    {
      key: 'comment',
      title: t('access.comment'),
      wide: true,
      render: (target) => commentText(target.comment),
    },
  ];
  return (
    <>
      <DataTable<Target>
        label={t('tab.notifications')}
        rows={data}
        rowKey={(target) => target.name}
        filterBy={(target) => [target.name, target.comment]}
        initialSort={{ key: 'name' }}
        columns={columns}
        menu={{ nameOf: (target) => target.name, entries }}
        empty={<Empty title={t('notification.none')}>{t('notification.noneBody')}</Empty>}
        actions={
          canEdit ? (
            <Button icon={<PlusIcon />} onClick={() => setOpen({ dialog: 'add' })}>
              {t('notification.add')}
            </Button>
          ) : null
        }
      />
      {open?.dialog === 'add' ? <TargetDialog onClose={() => setOpen(undefined)} /> : null}
      {open?.dialog === 'edit' ? (
        <TargetDialog target={open.target} onClose={() => setOpen(undefined)} />
      ) : null}
      {open?.dialog === 'remove' ? (
        <ConfirmDialog
          title={t('notification.removeTitle', { name: open.target.name })}
          confirm={t('action.remove')}
          onClose={() => setOpen(undefined)}
          run={async () => {
            const methods = open.target.type === 'smtp' ? smtpTargets : sendmailTargets;
            await api.call(methods.remove, { name: open.target.name });
            await invalidate(notificationTargets);
          }}
        >
          <p>{t('notification.removeBody')}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}
