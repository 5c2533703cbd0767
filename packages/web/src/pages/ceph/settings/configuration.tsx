/** Read-only views of Ceph's configuration and CRUSH map. */
import { cephConfigDb, cephConfigRaw } from '@ryokan/api/methods/ceph/config.ts';
import { cephCrush } from '@ryokan/api/methods/ceph/status.ts';
import { useCall } from '../../../api/query.ts';
import { CodeBlock } from '../../../components/code-block.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { useCeph } from '../use-ceph.ts';
import { PurgeButton } from './purge-dialog.tsx';

export function Configuration() {
  const t = useT();
  const { apiNode: node, mayModify } = useCeph();
  const id = (text: string) => (
    <span className="ry-id" title={text}>
      {text}
    </span>
  );
  return (
    <div className="ry-ceph-stack ry-ceph-page">
      <Loaded answer={useCall(cephConfigRaw, { node })}>
        {(text) => <CodeBlock title="ceph.conf" text={text} />}
      </Loaded>
      <Panel title={t('ceph.database')}>
        <Loaded answer={useCall(cephConfigDb, { node })}>
          {(rows) => (
            <DataTable<(typeof rows)[number]>
              inline
              label={t('ceph.database')}
              rows={rows}
              rowKey={({ section, mask, name }) => `${section}/${mask}/${name}`}
              columns={[
                {
                  key: 'section',
                  title: t('ceph.database.section'),
                  width: 'min(11rem, 22vw)',
                  render: ({ section, mask }) => id(mask ? `${section}/${mask}` : section),
                },
                {
                  key: 'name',
                  title: t('column.name'),
                  sort: ({ name }) => name,
                  render: ({ name }) => id(name),
                },
                { key: 'value', title: t('word.value'), render: ({ value }) => id(value) },
              ]}
              empty={<Empty title={t('ceph.database.none')} />}
            />
          )}
        </Loaded>
      </Panel>
      {mayModify ? (
        <div>
          <PurgeButton />
        </div>
      ) : null}
    </div>
  );
}

export function CrushMap() {
  const t = useT();
  return (
    <Loaded answer={useCall(cephCrush, { node: useCeph().apiNode })}>
      {(text) => (
        <div className="ry-ceph-stack ry-ceph-page">
          <p className="ry-subtle">{t('ceph.crush.about')}</p>
          <CodeBlock title={t('ceph.crush')} text={text} />
        </div>
      )}
    </Loaded>
  );
}
