/** The dialogs that put a new OSD on a disk. */
import { cephOsdCreate, cephOsdReplace } from '@ryokan/api/methods/ceph/osd.ts';
import { disksList } from '@ryokan/api/methods/storage/disks.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Advanced } from '../../../forms/core/advanced.tsx';
import { failedCheck } from '../../../forms/core/failed-check.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, type Choice, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { describeDisk, useNodeChoice } from '../fields.tsx';
import { TaskDialog } from '../task-dialog.tsx';
import { refreshCeph } from '../use-ceph.ts';
import type { OsdDialogProps } from './osd-dialogs.tsx';

/** A disk choice that has no default and is cleared when the node changes, because nodes share device paths. */
function useDiskChoice(node: string, choices: readonly Choice[]) {
  const [chosen, setChosen] = useState({ node, disk: '' });
  const isOffered = chosen.node === node && choices.some(({ value }) => value === chosen.disk);
  return [isOffered ? chosen.disk : '', (disk: string) => setChosen({ node, disk })] as const;
}

/** The field for the data disk, and the disks that can hold the database or log of an OSD. */
function useDataDisk(node: string, label: string) {
  const t = useT();
  const format = useFormat();
  const disks = useCall(disksList, { node, 'include-partitions': true, skipsmart: true }, { staleTime: 0 });
  const journals = useCall(disksList, { node, type: 'journal_disks', skipsmart: true }, { staleTime: 0 });
  const toChoices = (list: typeof disks.data = []): Choice[] =>
    list.map((disk) => ({ value: disk.devpath, label: describeDisk(disk, format) }));
  const choices = toChoices(disks.data?.filter(({ used }) => used === undefined));
  const [dev, setDev] = useDiskChoice(node, choices);
  const checks: Check[] = failedCheck(disks.error, t);
  if (disks.data && choices.length === 0)
    checks.push({ state: 'error', text: t('ceph.osd.noDisks', { node }) });
  return {
    dev,
    checks,
    checking: disks.isLoading,
    journalChoices: toChoices(journals.data).filter(({ value }) => value !== dev),
    field: (
      <SelectField id="osd-dev" label={label} required value={dev} onChange={setDev} choices={choices} />
    ),
  };
}

const volumeTexts = {
  db: { disk: 'ceph.osd.dbDisk', size: 'ceph.osd.dbSize' },
  wal: { disk: 'ceph.osd.walDisk', size: 'ceph.osd.walSize' },
} as const;

/** The fields for a separate database or write-ahead log. `none` labels the default choice. */
function useVolume(type: 'db' | 'wal', node: string, choices: readonly Choice[], none: string) {
  const t = useT();
  const [dev, setDev] = useDiskChoice(node, choices);
  const [size, setSize] = useShownState(dev !== '', '');
  const params = {
    ...(dev ? { [`${type}_dev`]: dev } : {}),
    ...(size ? { [`${type}_dev_size`]: Number(size) } : {}),
  };
  const fields = (
    <>
      <SelectField
        id={`osd-${type}_dev`}
        label={t(volumeTexts[type].disk)}
        value={dev}
        onChange={setDev}
        choices={[{ value: '', label: none }, ...choices]}
      />
      {dev ? (
        <NumberField
          id={`osd-${type}_dev_size`}
          label={t(volumeTexts[type].size)}
          unit="GiB"
          step={0.5}
          placeholder={t('form.automatic')}
          value={size}
          onChange={setSize}
        />
      ) : null}
    </>
  );
  return { isSet: dev !== '', params, fields };
}

function useLayout(node: string, journalChoices: readonly Choice[], defaultLabel: string) {
  const t = useT();
  const db = useVolume('db', node, journalChoices, defaultLabel);
  const wal = useVolume('wal', node, journalChoices, defaultLabel);
  const [{ deviceClass }, bind] = useFields({ deviceClass: '' });
  return {
    hasVolumes: db.isSet || wal.isSet,
    params: { ...db.params, ...wal.params, ...(deviceClass ? { 'crush-device-class': deviceClass } : {}) },
    fields: (
      <>
        {db.fields}
        {wal.fields}
        <TextField
          {...bind('deviceClass', 'osd-crush-device-class')}
          label={t('ceph.osd.deviceClass')}
          placeholder={t('form.automatic')}
          suggestions={['hdd', 'ssd', 'nvme']}
          trim
        />
      </>
    ),
  };
}

export function CreateOsdDialog({
  usesEncryption,
  onClose,
}: {
  usesEncryption: boolean;
  onClose: () => void;
}) {
  const t = useT();
  const [node, nodeField] = useNodeChoice();
  const { dev, field, journalChoices, checks, checking } = useDataDisk(node, t('column.disk'));
  const layout = useLayout(node, journalChoices, t('ceph.osd.sameDisk'));
  const [{ encrypted }, bind] = useFields({ encrypted: usesEncryption });
  const [count, setCount] = useShownState(!layout.hasVolumes, '1');
  const request = {
    node,
    dev,
    encrypted,
    ...layout.params,
    ...(Number(count) > 1 ? { 'osds-per-device': Number(count) } : {}),
  };
  return (
    <TaskDialog
      title={t('ceph.osd.create')}
      submit={t('word.create')}
      ready={dev !== ''}
      rules={rulesOf(cephOsdCreate)}
      checks={checks}
      checking={checking}
      onClose={onClose}
      request={requestOf(cephOsdCreate, request)}
    >
      <p>{t('ceph.osd.createBody')}</p>
      {nodeField}
      {field}
      <CheckField
        {...bind('encrypted', 'osd-encrypted')}
        label={t('ceph.encrypt')}
        help={t('ceph.encryptHelp')}
      />
      <Advanced title={t('word.advanced')}>
        {layout.fields}
        {layout.hasVolumes ? null : (
          <NumberField
            id="osd-osds-per-device"
            label={t('ceph.osd.perDisk')}
            min={1}
            value={count}
            onChange={setCount}
          />
        )}
      </Advanced>
    </TaskDialog>
  );
}

export function ReplaceDiskDialog(props: OsdDialogProps) {
  const { replacement } = props.osd;
  return replacement ? <ResumeReplacement {...props} dev={replacement} /> : <StartReplacement {...props} />;
}

/** Closes as soon as the task has started, because the task waits for the recovery, which can take hours. */
function StartReplacement({ osd, onClose }: OsdDialogProps) {
  const t = useT();
  const { host: node, id: osdid, name } = osd;
  const { dev, field, journalChoices, checks, checking } = useDataDisk(node, t('ceph.osd.newDisk'));
  // If the old database disk has failed, the server requires a choice, which may be the new disk itself.
  const ownDisk = dev ? [{ value: dev, label: t('ceph.osd.sameDisk') }] : [];
  const layout = useLayout(node, [...ownDisk, ...journalChoices], t('ceph.osd.asBefore'));
  return (
    <FormDialog
      title={t('ceph.osd.replaceTitle', { name, node })}
      submit={t('ceph.osd.replace')}
      ready={dev !== ''}
      rules={rulesOf(cephOsdReplace)}
      checks={checks}
      checking={checking}
      failed=""
      onClose={onClose}
      request={requestOf(cephOsdReplace, { node, osdid, dev, ...layout.params })}
      onSubmit={(send) => send().finally(refreshCeph)}
    >
      <p>{t('ceph.osd.replaceBody', { name })}</p>
      {field}
      <Advanced title={t('word.advanced')}>{layout.fields}</Advanced>
    </FormDialog>
  );
}

function ResumeReplacement({ osd, dev, onClose }: OsdDialogProps & { dev: string }) {
  const t = useT();
  const { host: node, id: osdid, name } = osd;
  return (
    <FormDialog
      title={t('ceph.osd.replaceTitle', { name, node })}
      submit={t('ceph.resume')}
      failed=""
      onClose={onClose}
      request={requestOf(cephOsdReplace, { node, osdid, dev })}
    >
      <p>{t('ceph.osd.resumeBody', { disk: dev })}</p>
    </FormDialog>
  );
}
