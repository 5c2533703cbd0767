import { ExpandableSection } from '@patternfly/react-core';
import {
  cephPoolCreate,
  cephPoolDestroy,
  cephPoolUpdate,
  cephRules,
} from '@ryokan/api/methods/ceph/pools.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import type { Check } from '../../../forms/form-dialog.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { TaskDialog } from '../task-dialog.tsx';
import { useCeph } from '../use-ceph.ts';
import { draftOf, newPoolDraft, type Pool, type PoolDraft, poolParams } from './pool-draft.ts';

const isComplete = ({ size, min_size, pg_num }: PoolDraft) => ![size, min_size, pg_num].includes('');

function copyChecks(draft: PoolDraft, t: Translate): Check[] {
  if (!isComplete(draft)) return [];
  const [size, minimum] = [Number(draft.size), Number(draft.min_size)];
  if (minimum > size) return [{ state: 'error', text: t('ceph.pool.minAboveSize') }];
  if (minimum === 1) return [{ state: 'warning', text: t('ceph.pool.singleCopy') }];
  return minimum === size ? [{ state: 'warning', text: t('ceph.pool.noSpareCopy') }] : [];
}

export function CreatePoolDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const { apiNode: node, summary } = useCeph();
  const [{ name, type, draft, addsStorage }, bind] = useFields({
    name: '',
    type: 'replicated',
    draft: newPoolDraft as PoolDraft,
    addsStorage: true,
  });
  const isErasure = type === 'erasure';
  const [k, setK] = useShownState(isErasure, '2');
  const [m, setM] = useShownState(isErasure, '2');
  const [domain, setDomain] = useShownState(isErasure, 'host');
  const osds = summary.daemons.filter((daemon) => daemon.type === 'osd');
  const available = domain === 'osd' ? osds.length : new Set(osds.map(({ host }) => host)).size;
  const needed = Number(k) + Number(m);
  const checks = copyChecks(draft, t);
  if (isErasure && needed > available)
    checks.push({ state: 'warning', text: t('ceph.pool.tooFewDomains', { needed, available }) });
  const erasure = isErasure ? { 'erasure-coding': `k=${k},m=${m},failure-domain=${domain}` } : {};
  const request = { node, name, ...poolParams(draft), ...erasure, add_storages: addsStorage };
  return (
    <TaskDialog
      title={t('ceph.pool.create')}
      submit={t('word.create')}
      ready={name !== '' && k !== '' && m !== '' && isComplete(draft)}
      rules={rulesOf(cephPoolCreate)}
      checks={checks}
      risk={t('ceph.risk.pool')}
      isUnsafe={draft.min_size === '1'}
      onClose={onClose}
      request={requestOf(cephPoolCreate, request)}
    >
      <TextField {...bind('name', 'pool-name')} label={t('column.name')} required mono trim />
      <SelectField
        {...bind('type', 'pool-type')}
        label={t('word.type')}
        help={isErasure ? t('ceph.pool.erasureHelp') : undefined}
        choices={{ replicated: t('ceph.pool.replicated'), erasure: t('ceph.pool.erasure') }}
      />
      {isErasure ? (
        <div className="ry-form-grid">
          <NumberField id="pool-k" label={t('ceph.pool.k')} required min={2} value={k} onChange={setK} />
          <NumberField id="pool-m" label={t('ceph.pool.m')} required min={1} value={m} onChange={setM} />
          <SelectField
            id="pool-domain"
            label={t('ceph.pool.domain')}
            value={domain}
            onChange={setDomain}
            choices={{ host: t('column.node'), osd: 'OSD' }}
          />
        </div>
      ) : null}
      <PoolFields draft={draft} onChange={bind('draft').onChange} />
      <CheckField {...bind('addsStorage', 'pool-add_storages')} label={t('ceph.addStorage')} />
    </TaskDialog>
  );
}

export function EditPoolDialog({ pool, onClose }: { pool: Pool; onClose: () => void }) {
  const t = useT();
  const { apiNode: node } = useCeph();
  const before = draftOf(pool);
  const [draft, setDraft] = useState(before);
  const changes = poolParams(draft, before);
  const name = pool.pool_name;
  return (
    <TaskDialog
      title={t('ceph.pool.editTitle', { name })}
      ready={isComplete(draft) && Object.keys(changes).length > 0}
      rules={rulesOf(cephPoolUpdate)}
      checks={copyChecks(draft, t)}
      risk={t('ceph.risk.pool')}
      isUnsafe={changes.min_size === 1 && pool.min_size > 1}
      onClose={onClose}
      request={requestOf(cephPoolUpdate, { node, name, ...changes })}
    >
      <PoolFields draft={draft} pool={pool} onChange={setDraft} />
    </TaskDialog>
  );
}

const autoscaleModes = [
  ['on', 'ceph.pool.autoscale.on'],
  ['warn', 'ceph.pool.autoscale.warn'],
  ['off', 'ceph.pool.autoscale.off'],
] as const;

function PoolFields(props: { draft: PoolDraft; pool?: Pool; onChange: (draft: PoolDraft) => void }) {
  const t = useT();
  const { draft, pool, onChange } = props;
  const rules = useCall(cephRules, { node: useCeph().apiNode }).data ?? [];
  const bind = (key: keyof PoolDraft) => ({
    id: `pool-${key}`,
    value: draft[key],
    onChange: (value: string) => onChange({ ...draft, [key]: value }),
  });
  return (
    <>
      <div className="ry-form-grid">
        <NumberField
          {...bind('size')}
          label={t('ceph.pool.size')}
          required
          min={1}
          disabled={pool?.type === 'erasure'}
        />
        <NumberField
          {...bind('min_size')}
          label={t('ceph.pool.minSize')}
          help={t('ceph.pool.minSizeHelp')}
          required
          min={1}
        />
      </div>
      <ExpandableSection toggleText={t('word.advanced')}>
        <div className="ry-form-grid">
          <SelectField
            {...bind('crush_rule')}
            label={t('ceph.pool.rule')}
            choices={[
              ...(pool ? [] : [{ value: '', label: t('form.automatic') }]),
              ...rules.map(({ name }) => ({ value: name, label: name })),
            ]}
          />
          <SelectField
            {...bind('pg_autoscale_mode')}
            label={t('ceph.pool.autoscale')}
            choices={autoscaleModes.map(([value, label]) => ({ value, label: t(label) }))}
          />
          <NumberField {...bind('pg_num')} label={t('ceph.pgs')} required min={1} />
          <NumberField {...bind('pg_num_min')} label={t('ceph.pool.minPgs')} min={0} />
          <NumberField {...bind('target_size')} label={t('ceph.pool.targetSize')} unit="GiB" min={0} />
          <NumberField {...bind('target_size_ratio')} label={t('ceph.pool.targetRatio')} min={0} step={0.1} />
        </div>
      </ExpandableSection>
    </>
  );
}

export function DestroyPoolDialog({ pool, onClose }: { pool: Pool; onClose: () => void }) {
  const t = useT();
  const { apiNode: node } = useCeph();
  const [{ storages }, bind] = useFields({ storages: true });
  const name = pool.pool_name;
  return (
    <TaskDialog
      danger
      title={t('ceph.destroyTitle', { name })}
      submit={t('ceph.destroy')}
      destroys={name}
      risk={t('ceph.risk.data')}
      onClose={onClose}
      request={requestOf(cephPoolDestroy, { node, name, remove_storages: storages })}
    >
      <p>{t('ceph.pool.destroyBody')}</p>
      <CheckField {...bind('storages', 'pool-remove_storages')} label={t('ceph.removeStorages')} />
    </TaskDialog>
  );
}
