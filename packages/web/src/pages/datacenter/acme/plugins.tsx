import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { acmePluginDelete, acmePluginList } from '@ryokan/api/methods/cluster/acme.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { editAndRemoveEntries } from '../../../components/tables/row-entries.ts';
import { useT } from '../../../i18n/index.ts';
import { PluginDialog, type PluginRow } from './plugin-dialog.tsx';

type Open = { readonly mode: 'add' } | { readonly mode: 'edit' | 'remove'; readonly row: PluginRow };

/** Lists the DNS plugins. The HTTP challenge needs no settings. */
export function AcmePlugins() {
  const t = useT();
  const answer = useCall(acmePluginList, { type: 'dns' });
  const [open, setOpen] = useState<Open>();
  const close = () => setOpen(undefined);
  return (
    <>
      <Loaded answer={answer}>
        {(rows) => (
          <DataTable<PluginRow>
            label={t('certs.plugins')}
            rows={rows}
            rowKey={({ plugin }) => plugin}
            columns={[
              {
                key: 'name',
                title: t('column.name'),
                render: ({ plugin }) => <span className="ry-id">{plugin}</span>,
              },
              { key: 'api', title: t('certs.provider'), render: (row) => row.api },
              {
                key: 'status',
                title: t('column.status'),
                render: ({ disable }) => (
                  <Badge tone={disable ? 'quiet' : 'good'}>
                    {t(disable ? 'word.disabled' : 'access.enabled')}
                  </Badge>
                ),
              },
            ]}
            menu={{
              nameOf: ({ plugin }) => plugin,
              entries: (row) => editAndRemoveEntries(t, (mode) => setOpen({ mode, row })),
            }}
            empty={<Empty title={t('certs.noPlugins')}>{t('certs.noPluginsBody')}</Empty>}
            actions={
              <Button size="sm" icon={<PlusIcon />} onClick={() => setOpen({ mode: 'add' })}>
                {t('certs.addPlugin')}
              </Button>
            }
          />
        )}
      </Loaded>
      {open?.mode === 'remove' ? (
        <ConfirmDialog
          title={t('certs.removePluginTitle', { name: open.row.plugin })}
          confirm={t('action.remove')}
          onClose={close}
          request={requestOf(acmePluginDelete, { id: open.row.plugin })}
          refresh={[acmePluginList]}
        />
      ) : open ? (
        <PluginDialog row={open.mode === 'edit' ? open.row : undefined} onClose={close} />
      ) : null}
    </>
  );
}
