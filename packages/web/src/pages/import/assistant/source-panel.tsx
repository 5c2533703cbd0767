/** Lists the guests of a source, for the user to select. */

import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  importSourceGuests,
  importSourceList,
  importSourceRemove,
} from '@ryokan/api/methods/migration/import-assistant.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { ConnectDialog, type Source, sourceTypeName } from './connect-dialog.tsx';
import { ImportDialog } from './import-dialog.tsx';
import { noChoices } from './mapping.ts';

type Guest = ResultOf<typeof importSourceGuests>[number];

const powerStates = {
  on: { tone: 'good', label: 'state.running' },
  off: { tone: 'quiet', label: 'state.stopped' },
  unknown: { tone: 'warn', label: 'state.unknown' },
} as const;

export function SourcePanel({ node, source: saved }: { node: string; source: Source }) {
  const t = useT();
  const format = useFormat();
  const { source, type } = saved;
  const answer = useCall(importSourceGuests, { node, source });
  const [open, setOpen] = useState<'edit' | 'remove'>();
  const [selected, setSelected] = useState<string[]>();
  // The cutover starts with the choices of the rehearsal.
  const [choices, setChoices] = useState(noChoices);
  const close = () => setOpen(undefined);
  const columns: Column<Guest>[] = [
    { key: 'name', title: t('column.name'), sort: ({ name }) => name, render: ({ name }) => name },
    {
      key: 'guest',
      title: t('column.id'),
      wide: true,
      sort: ({ guest }) => guest,
      render: ({ guest }) => <span title={guest}>{guest}</span>,
    },
    {
      key: 'type',
      title: t('storage.type'),
      width: '5rem',
      wide: true,
      render: (row) => (row.type === 'qemu' ? 'VM' : 'CT'),
    },
    {
      key: 'host',
      title: t('assistant.host'),
      wide: true,
      sort: ({ host }) => host,
      render: ({ host }) => host ?? '–',
    },
    {
      key: 'size',
      title: t('column.size'),
      width: '7rem',
      numeric: true,
      wide: true,
      sort: ({ size }) => size,
      render: ({ size }) => (size === undefined ? '–' : format.bytes(size)),
    },
    {
      key: 'power',
      title: t('column.status'),
      width: '8rem',
      sort: ({ power }) => power,
      render: ({ power }) => <Badge tone={powerStates[power].tone}>{t(powerStates[power].label)}</Badge>,
    },
  ];
  return (
    <Panel
      title={`${source} (${sourceTypeName(type, t)})`}
      actions={
        <>
          <Button
            size="sm"
            variant="link"
            isDisabled={answer.isFetching}
            onClick={() => void answer.refetch()}
          >
            {t('assistant.refresh')}
          </Button>
          <Button size="sm" variant="link" onClick={() => setOpen('edit')}>
            {t('action.edit')}
          </Button>
          {type === 'esxi' ? null : (
            <Button size="sm" variant="link" onClick={() => setOpen('remove')}>
              {t('assistant.disconnect')}
            </Button>
          )}
        </>
      }
    >
      {answer.data && answer.error ? <ErrorNotice error={answer.error} /> : null}
      <Loaded answer={answer}>
        {(guests) => (
          <DataTable<Guest>
            inline
            label={t('tab.guests')}
            rows={guests}
            columns={columns}
            rowKey={({ guest }) => guest}
            filterBy={({ guest, name, host }) => [guest, name, host]}
            initialSort={{ key: 'name' }}
            actions={<span className="ry-subtle">{t('assistant.select')}</span>}
            empty={<Empty title={t('assistant.noGuests')} />}
            selection={{
              isSelectable: () => true,
              labelOf: ({ name }) => name,
              actions: (rows) => (
                <Button size="sm" onClick={() => setSelected(rows.map(({ guest }) => guest))}>
                  {t('assistant.planImport')}
                </Button>
              ),
            }}
          />
        )}
      </Loaded>
      {selected ? (
        <ImportDialog
          selection={{ node, source, guest: selected }}
          choices={choices}
          onChange={setChoices}
          onClose={() => setSelected(undefined)}
        />
      ) : null}
      {open === 'edit' ? <ConnectDialog node={node} saved={saved} taken={[]} onClose={close} /> : null}
      {open === 'remove' ? (
        <ConfirmDialog
          title={t('assistant.disconnectTitle', { source })}
          confirm={t('assistant.disconnect')}
          request={requestOf(importSourceRemove, { node, source })}
          refresh={[importSourceList]}
          onClose={close}
        >
          <p>{t('assistant.disconnectBody')}</p>
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}
