/** Imports the users, pools, permissions and backup jobs of Proxmox VE, after a preview. */

import {
  type ImportedSetting,
  type SettingsSelection,
  settingKinds,
  settingsImportPlan,
  settingsImportRun,
} from '@ryokan/api/methods/migration/adoption.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { toast } from '../../../components/feedback/toasts.tsx';
import { useRootChecks } from '../../../components/root-button.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { ChecksField } from '../../../forms/checks-field.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { useChoice, useShownState } from '../../../forms/core/shown-state.ts';
import { StepDialog } from '../../../forms/core/step-dialog.tsx';
import { CheckField, SelectField } from '../../../forms/fields.tsx';
import { stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { DatabaseField } from './adoption-dialog.tsx';

const steps = ['assistant.source', 'assistant.plan'] as const;
const groupLabels = {
  users: 'tab.users',
  pools: 'tab.pools',
  permissions: 'tab.permissions',
  'backup-jobs': 'settingsImport.jobs',
} as const;
const kindLabels = {
  user: 'column.user',
  token: 'word.token',
  group: 'access.group',
  role: 'access.role',
  pool: 'word.pool',
  member: 'settingsImport.member',
  permission: 'settingsImport.permission',
  'backup-job': 'settingsImport.job',
  line: 'settingsImport.line',
} as const;
const actions = {
  create: { tone: 'good', label: 'settingsImport.create' },
  exists: { tone: 'quiet', label: 'settingsImport.exists' },
  omit: { tone: 'warn', label: 'settingsImport.omit' },
} as const;

const countNew = (settings: readonly ImportedSetting[]) =>
  settings.filter(({ action }) => action === 'create').length;

export function SettingsDialog({
  node,
  sources,
  onClose,
}: {
  node: string;
  sources: readonly string[];
  onClose: () => void;
}) {
  const t = useT();
  const [source, setSource] = useChoice([...sources, '']);
  const [path, setPath] = useShownState(source === '', '');
  const [kinds, setKinds] = useState<readonly string[]>(settingKinds);
  const form = useEditForm(settingsImportRun, undefined);
  const [planned, setPlanned] = useState<{ request: SettingsSelection; settings: ImportedSetting[] }>();
  const checks = useRootChecks(true);
  const show = async (request?: SettingsSelection) => {
    setPlanned(request && { request, settings: await api.call(settingsImportPlan, request) });
    return stayOpen;
  };
  const common = { title: t('settingsImport.title'), steps, onClose };
  if (planned)
    return (
      <StepDialog
        {...common}
        current="assistant.plan"
        submit={t('settingsImport.submit')}
        ready={countNew(planned.settings) > 0}
        others={[{ text: t('word.back'), run: () => show() }]}
        request={requestOf(settingsImportRun, planned.request)}
        onSubmit={async (send) => {
          const total = countNew(await send());
          toast({ variant: 'success', title: t('settingsImport.done', { total }) });
        }}
      >
        <Preview settings={planned.settings} />
      </StepDialog>
    );
  return (
    <StepDialog
      {...common}
      current="assistant.source"
      submit={t('word.next')}
      ready={kinds.length > 0 && source + path.trim() !== ''}
      checks={checks}
      onSubmit={() => show({ ...form.valuesWith({ source, path }), node, only: kinds.join(',') })}
    >
      <p>{t('settingsImport.help')}</p>
      <SelectField
        id="settings-source"
        label={t('assistant.source')}
        value={source}
        choices={[...sources, ''].map((value) => ({ value, label: value || 'config.db' }))}
        onChange={setSource}
      />
      {source === '' ? <DatabaseField node={node} value={path} onChange={setPath} /> : null}
      <ChecksField
        id="settings-kind"
        title={t('storage.content')}
        choices={settingKinds.map((value) => ({ value, label: t(groupLabels[value]) }))}
        chosen={kinds}
        onChange={setKinds}
      />
      <CheckField id="enable-users" label={t('settingsImport.enable')} {...form.flag('enable-users')} />
      <CheckField id="merge" label={t('settingsImport.merge')} {...form.flag('merge')} />
    </StepDialog>
  );
}

function Preview({ settings }: { settings: readonly ImportedSetting[] }) {
  const t = useT();
  return (
    <DataTable<ImportedSetting & { index: number }>
      inline
      wraps
      label={t('assistant.plan')}
      rows={settings.map((setting, index) => ({ ...setting, index }))}
      rowKey={({ index }) => String(index)}
      empty={<Empty title={t('settingsImport.none')} />}
      columns={[
        { key: 'kind', title: t('storage.type'), width: '20%', render: ({ kind }) => t(kindLabels[kind]) },
        { key: 'name', title: t('column.name'), render: ({ name }) => name },
        {
          key: 'action',
          title: t('column.status'),
          render: (row) => (
            <>
              <Badge tone={actions[row.action].tone}>{t(actions[row.action].label)}</Badge>{' '}
              {localized(textIn(row, 'note') ?? '')}
            </>
          ),
        },
      ]}
    />
  );
}
