import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import { groupDelete, groupList } from '@ryokan/api/methods/access/access.ts';
import { useState } from 'react';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { useGroupLabel } from '../../permissions/group-label.ts';
import { type Removal, RemovalDialog } from '../removal.tsx';
import { AddGroupDialog } from './access-dialogs.tsx';
import { EditGroupDialog } from './edit-dialogs.tsx';

type Group = ResultOf<typeof groupList>[number];

export function GroupTable() {
  const t = useT();
  const groupLabel = useGroupLabel();
  const query = useCall(groupList, {});
  const [removal, setRemoval] = useState<Removal>();
  const [adding, setAdding] = useState(false);
  const [editing, setEditing] = useState<Group>();
  const mayChange = useCan()('/access/groups', 'Group.Allocate');
  const remove = ({ groupid }: Group) =>
    setRemoval({
      name: groupid,
      body: t('access.removeGroupBody'),
      request: requestOf(groupDelete, { groupid }),
    });
  return (
    <>
      <Loaded answer={query}>
        {(groups) => (
          <DataTable<Group>
            label={t('access.groups')}
            rows={groups}
            rowKey={(group) => group.groupid}
            filterBy={(group) => [group.groupid, group.comment, group.users]}
            initialSort={{ key: 'groupid' }}
            columns={[
              {
                key: 'groupid',
                title: t('access.group'),
                sort: (group) => group.groupid,
                render: (group) => <span className="ry-id">{groupLabel(group.groupid)}</span>,
              },
              { key: 'users', title: t('access.members'), render: (group) => group.users || '–' },
              {
                key: 'comment',
                title: t('access.comment'),
                wide: true,
                render: (group) => group.comment ?? '',
              },
            ]}
            menu={{
              nameOf: ({ groupid }) => groupid,
              entries: (group) =>
                mayChange
                  ? [
                      { key: 'edit', label: t('action.edit'), onClick: () => setEditing(group) },
                      {
                        key: 'remove',
                        label: t('action.remove'),
                        danger: true,
                        onClick: () => remove(group),
                      },
                    ]
                  : [],
            }}
            empty={
              <Empty of="groups" title={t('access.noGroups')}>
                {t('access.noGroupsBody')}
              </Empty>
            }
            actions={
              mayChange ? (
                <Button size="sm" icon={<PlusIcon />} onClick={() => setAdding(true)}>
                  {t('access.addGroup')}
                </Button>
              ) : null
            }
          />
        )}
      </Loaded>
      <RemovalDialog removal={removal} onClose={() => setRemoval(undefined)} />
      {adding ? <AddGroupDialog onClose={() => setAdding(false)} /> : null}
      {editing ? <EditGroupDialog group={editing} onClose={() => setEditing(undefined)} /> : null}
    </>
  );
}
