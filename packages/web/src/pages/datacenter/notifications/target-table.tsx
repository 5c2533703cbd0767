import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { notificationHistory } from '@ryokan/api/methods/cluster/notification-extensions.ts';
import {
  matchers,
  notificationTargets,
  notificationTest,
} from '@ryokan/api/methods/cluster/notifications.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../../api/query.ts';
import { type ApiRequest, requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { toast } from '../../../components/feedback/toasts.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useComment } from '../../../util/use-comment.ts';
import { TargetDialog } from './target-dialog.tsx';
import { kindNames, type Target, targetMethods, targetsOf } from './targets.ts';

const states = {
  disabled: { tone: 'quiet', text: 'word.disabled' },
  unused: { tone: 'quiet', text: 'notification.unused' },
  unusable: { tone: 'warn', text: 'notification.unusable' },
  used: { tone: 'good', text: 'notification.used' },
} as const;

export function TargetTable() {
  const t = useT();
  const commentText = useComment();
  const answer = useCall(notificationTargets, {});
  const { data: rules = [] } = useCall(matchers.list, {});
  const [editing, setEditing] = useState<{ readonly target?: Target }>();
  const [removing, setRemoving] = useState<Target>();
  const canEdit = hasAreaPrivilege('mapping', 'Mapping.Modify');
  const used = new Set(rules.filter((rule) => !rule.disable).flatMap(targetsOf));
  const stateOf = ({ name, disable, problem }: Target): keyof typeof states => {
    if (disable) return 'disabled';
    if (!used.has(name)) return 'unused';
    return problem === undefined ? 'used' : 'unusable';
  };
  const test = ({ name }: Target) =>
    run(t('notification.testFailed'), async () => {
      await api.call(notificationTest, { name }).finally(() => invalidate(notificationHistory));
      toast({ variant: 'success', title: t('notification.testSent', { name }) });
    });
  const entries = (target: Target): MenuEntry[] => [
    { key: 'test', label: t('notification.test'), onClick: () => void test(target) },
    ...(canEdit ? [{ key: 'edit', label: t('action.edit'), onClick: () => setEditing({ target }) }] : []),
    ...(canEdit && target.origin !== 'builtin'
      ? [
          {
            key: 'remove',
            label: t(target.origin === 'user-created' ? 'action.remove' : 'notification.reset'),
            danger: true,
            onClick: () => setRemoving(target),
          },
        ]
      : []),
  ];
  const columns: Column<Target>[] = [
    { key: 'name', title: t('column.name'), sort: ({ name }) => name, render: ({ name }) => name },
    {
      key: 'type',
      title: t('word.type'),
      wide: true,
      sort: ({ type }) => type,
      render: ({ type }) => kindNames(t)[type],
    },
    {
      key: 'state',
      title: t('column.status'),
      sort: stateOf,
      render: (target) => (
        <Badge tone={states[stateOf(target)].tone}>{t(states[stateOf(target)].text)}</Badge>
      ),
    },
    { key: 'comment', title: t('access.comment'), wide: true, render: ({ comment }) => commentText(comment) },
  ];
  const unusable = (answer.data ?? []).filter((target) => stateOf(target) === 'unusable');
  return (
    <div className="ry-sections">
      {unusable.length === 0 ? null : (
        <div className="ry-target-problems">
          {unusable.map((target) => (
            <Alert
              key={target.name}
              isInline
              variant="warning"
              title={localized(textIn(target, 'problem') ?? '')}
            >
              {t('notification.unusableBody')}
            </Alert>
          ))}
        </div>
      )}
      <div className="ry-section-body">
        <Loaded answer={answer}>
          {(rows) => (
            <DataTable<Target>
              label={t('notification.targets')}
              rows={rows}
              rowKey={({ name }) => name}
              filterBy={({ name, type, comment }) => [name, type, comment]}
              initialSort={{ key: 'name' }}
              columns={columns}
              menu={{ nameOf: ({ name }) => name, entries }}
              empty={<Empty title={t('notification.none')}>{t('notification.noneBody')}</Empty>}
              actions={
                canEdit ? (
                  <Button icon={<PlusIcon />} onClick={() => setEditing({})}>
                    {t('notification.add')}
                  </Button>
                ) : null
              }
            />
          )}
        </Loaded>
      </div>
      {editing ? <TargetDialog target={editing.target} onClose={() => setEditing(undefined)} /> : null}
      {removing ? (
        <RemoveDialog
          entry={removing}
          body={t('notification.removeBody')}
          request={requestOf(targetMethods[removing.type].remove, { name: removing.name, unsubscribe: true })}
          onClose={() => setRemoving(undefined)}
        />
      ) : null}
    </div>
  );
}

/** Confirms the removal of a target or matcher. Removing a built-in one restores its defaults. */
export function RemoveDialog(props: {
  entry: Pick<Target, 'name' | 'origin'>;
  body: string;
  request: ApiRequest;
  onClose: () => void;
}) {
  const t = useT();
  const { name, origin } = props.entry;
  const isReset = origin !== 'user-created';
  return (
    <ConfirmDialog
      title={t(isReset ? 'notification.resetTitle' : 'access.removeTitle', { name })}
      confirm={t(isReset ? 'notification.reset' : 'action.remove')}
      onClose={props.onClose}
      request={props.request}
      run={(send) => send().finally(() => invalidate(notificationTargets, matchers.list))}
    >
      <p>{isReset ? t('notification.resetBody') : props.body}</p>
    </ConfirmDialog>
  );
}
