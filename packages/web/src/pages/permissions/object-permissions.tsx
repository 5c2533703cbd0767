import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { ApiError } from '@ryokan/api/client.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { permissionWho } from '@ryokan/api/methods/access/access-explain.ts';
import { useState } from 'react';
import { useMayGrant } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { useSession } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { DataTable } from '../../components/tables/data-table.tsx';
import { type Translate, useT } from '../../i18n/index.ts';
import { AddPermissionDialog } from './add-permission.tsx';
import { useGroupLabel } from './group-label.ts';
import { WhyDialog } from './why-dialog.tsx';

type Row = ResultOf<typeof permissionWho>[number];

type Open = { readonly kind: 'add' } | { readonly kind: 'why'; readonly userid: string };

/**
 * Lists who has permissions on an object and through which ACL entries, and lets the user add a permission.
 */
export default function ObjectPermissions({ path }: { path: string }) {
  const answer = useCall(permissionWho, { path });
  const [open, setOpen] = useState<Open>();
  const isForbidden = answer.error instanceof ApiError && answer.error.code === 'forbidden';
  return (
    <>
      {isForbidden ? (
        <OwnPermissionsOnly onWhy={(userid) => setOpen({ kind: 'why', userid })} />
      ) : (
        <Loaded answer={answer}>{(rows) => <PermissionTable rows={rows} onOpen={setOpen} />}</Loaded>
      )}
      {open?.kind === 'add' ? <AddPermissionDialog path={path} onClose={() => setOpen(undefined)} /> : null}
      {open?.kind === 'why' ? (
        <WhyDialog userid={open.userid} path={path} onClose={() => setOpen(undefined)} />
      ) : null}
    </>
  );
}

function OwnPermissionsOnly({ onWhy }: { onWhy: (userid: string) => void }) {
  const t = useT();
  const session = useSession();
  return (
    <Empty title={t('rights.noOverview')}>
      <p>{t('rights.noOverviewBody')}</p>
      <Button variant="secondary" onClick={() => onWhy(session?.username ?? '')}>
        {t('rights.why')}
      </Button>
    </Empty>
  );
}

function PermissionTable({ rows, onOpen }: { rows: readonly Row[]; onOpen: (open: Open) => void }) {
  const t = useT();
  const groupLabel = useGroupLabel();
  const mayGrant = useMayGrant();
  return (
    <div className="ry-sections">
      <p className="ry-subtle ry-page-note">{t('rights.intro')}</p>
      <DataTable<Row>
        label={t('tab.permissions')}
        rows={rows}
        rowKey={(row) => row.userid}
        filterBy={(row) => [row.userid, rolesOf(t, row), ...row.rules.map((rule) => groupLabel(rule.ugid))]}
        initialSort={{ key: 'userid' }}
        columns={[
          {
            key: 'userid',
            title: t('column.name'),
            sort: (row) => row.userid,
            render: (row) => (
              <span className="ry-inline-list">
                <span className="ry-id">{row.userid}</span>
                {row.enabled ? null : <Badge tone="quiet">{t('word.disabled')}</Badge>}
              </span>
            ),
          },
          {
            key: 'role',
            title: t('access.role'),
            sort: (row) => rolesOf(t, row),
            render: (row) => rolesOf(t, row),
          },
          {
            key: 'from',
            title: t('rights.from'),
            wide: true,
            render: (row) => (
              <span title={sourcesOf(t, row, groupLabel)}>{sourcesOf(t, row, groupLabel)}</span>
            ),
          },
        ]}
        menu={{
          nameOf: ({ userid }) => userid,
          entries: ({ userid }) => [
            { key: 'why', label: t('rights.why'), onClick: () => onOpen({ kind: 'why', userid }) },
          ],
        }}
        empty={<Empty title={t('rights.nobody')} />}
        actions={
          mayGrant ? (
            <Button size="sm" icon={<PlusIcon />} onClick={() => onOpen({ kind: 'add' })}>
              {t('access.addPermission')}
            </Button>
          ) : null
        }
      />
    </div>
  );
}

/**
 * Returns the roles that apply to a row. root@pam and tokens without privilege separation have no ACL entries
 * of their own.
 */
function rolesOf(t: Translate, row: Row): string {
  if (row.rules.length > 0) return [...new Set(row.rules.map((rule) => rule.roleid))].join(', ');
  return t(row.type === 'token' ? 'rights.asUser' : 'rights.all');
}

function sourcesOf(t: Translate, row: Row, groupLabel: (id: string) => string): string {
  const texts = row.rules.map((rule) => {
    const { path, ugid: group, pool } = rule;
    const where =
      rule.type === 'group'
        ? t('rights.fromGroup', { group: groupLabel(group), path })
        : t('rights.fromUser', { path });
    return pool === undefined ? where : `${where} (${t('rights.fromPool', { pool })})`;
  });
  return [...new Set(texts)].join('; ');
}
