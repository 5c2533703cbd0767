/** The import assistant: the queue of a node, and the guests of one source. */

import { Button } from '@patternfly/react-core';
import { importSourceList } from '@ryokan/api/methods/migration/import-assistant.ts';
import { useSearchParams } from 'react-router';
import { useOnlineNodeNames } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { SelectField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { AdoptionDialog } from './adoption-dialog.tsx';
import { ConnectDialog } from './connect-dialog.tsx';
import { QueuePanel } from './queue-panel.tsx';
import { SettingsDialog } from './settings-dialog.tsx';
import { SourcePanel } from './source-panel.tsx';
import './assistant.css';

export default function AssistantPage() {
  const t = useT();
  const [search, setSearch] = useSearchParams();
  const set = (values: Record<string, string>) =>
    setSearch(
      Object.entries({ ...Object.fromEntries(search), ...values }).filter(([, value]) => value !== ''),
      { replace: true },
    );
  const nodes = useOnlineNodeNames();
  const node = search.get('node') ?? nodes[0] ?? '';
  const answer = useCall(importSourceList, { node }, { enabled: node !== '' });
  const sources = answer.data ?? [];
  const source = sources.find((entry) => entry.source === search.get('source')) ?? sources[0];
  const open = search.get('open');
  const close = () => set({ open: '' });
  if (node === '') return <Loading />;
  return (
    <div className="ry-assistant">
      <div className="ry-assistant-bar">
        {sources.length > 1 ? (
          <SelectField
            id="assistant-source"
            label={t('assistant.source')}
            value={source?.source ?? ''}
            choices={sources.map(({ source: value }) => ({ value, label: value }))}
            onChange={(value) => set({ source: value })}
          />
        ) : null}
        {nodes.length > 1 ? (
          <SelectField
            id="assistant-node"
            label={t('assistant.node')}
            value={node}
            choices={nodes}
            onChange={(value) => set({ node: value })}
          />
        ) : null}
        <Button variant={source ? 'secondary' : 'primary'} onClick={() => set({ open: 'connect' })}>
          {t('assistant.connect')}
        </Button>
        <Button variant="secondary" onClick={() => set({ open: 'adopt' })}>
          {t('adoption.title')}
        </Button>
        <Button variant="secondary" onClick={() => set({ open: 'settings' })}>
          {t('settingsImport.title')}
        </Button>
      </div>
      <QueuePanel key={node} node={node} />
      <Loaded answer={answer}>
        {() =>
          source ? (
            <SourcePanel key={`${node}/${source.source}`} node={node} source={source} />
          ) : (
            <Empty title={t('assistant.none')}>{t('assistant.noneBody')}</Empty>
          )
        }
      </Loaded>
      {open === 'connect' && answer.data ? (
        <ConnectDialog
          node={node}
          taken={sources.map((entry) => entry.source)}
          onClose={(added) => set({ open: '', ...(added ? { source: added } : {}) })}
        />
      ) : null}
      {open === 'adopt' ? <AdoptionDialog node={node} onClose={close} /> : null}
      {open === 'settings' ? (
        <SettingsDialog
          node={node}
          sources={sources.flatMap((entry) => (entry.type === 'pve' ? entry.source : []))}
          onClose={close}
        />
      ) : null}
    </div>
  );
}
