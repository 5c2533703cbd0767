import { Button } from '@patternfly/react-core';
import { Empty } from '../../../components/feedback/empty.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';
import { useRecoveryKeyWarning } from '../../core/recovery-key-warning.ts';
import { bindingsOf } from '../../core/use-fields.ts';
import { newDiskFormats, offeredFormat } from '../../disk-formats.ts';
import { CheckField, NumberField, SelectField } from '../../fields.tsx';
import { StorageField, useWizardStorages } from '../storage-field.tsx';
import { type DiskDraft, defaultDisk, diskKeys } from './draft.ts';
import { useWizard } from './vm-model.ts';

const GiB = 1024 ** 3;

export function DisksStep() {
  const t = useT();
  const { draft, change } = useWizard();
  const keys = diskKeys(draft.disks, draft.media === 'iso' && draft.iso !== '');
  const set = (index: number, disk: DiskDraft) =>
    change({ disks: draft.disks.map((existing, at) => (at === index ? disk : existing)) });
  return (
    <>
      {draft.disks.length === 0 ? <Empty title={t('wizard.noDisks')}>{t('wizard.noDisksBody')}</Empty> : null}
      {draft.disks.map((disk, index) => (
        <DiskFields
          key={keys[index]}
          name={keys[index] as string}
          disk={disk}
          onChange={(next) => set(index, next)}
          onRemove={() => change({ disks: draft.disks.filter((_, at) => at !== index) })}
        />
      ))}
      <div>
        <Button
          variant="secondary"
          onClick={() => change({ disks: [...draft.disks, { ...(draft.disks.at(-1) ?? defaultDisk) }] })}
        >
          {t('wizard.addDisk')}
        </Button>
      </div>
    </>
  );
}

function DiskFields(props: {
  name: string;
  disk: DiskDraft;
  onChange: (disk: DiskDraft) => void;
  onRemove: () => void;
}) {
  const t = useT();
  const format = useFormat();
  const { draft, problems } = useWizard();
  const { storages } = useWizardStorages(draft.node, 'images');
  const { name, disk } = props;
  const keyWarning = useRecoveryKeyWarning(disk.format === 'luks');
  const set = (part: Partial<DiskDraft>) => props.onChange({ ...disk, ...part });
  const storage = storages.find((candidate) => candidate.storage === disk.storage);
  const tooLarge = storage?.avail !== undefined && Number(disk.size) * GiB > storage.avail;
  const problem = problems[name];
  const isSizeProblem = problem !== undefined && disk.storage !== '';
  const bind = bindingsOf(disk, set);
  return (
    <fieldset className="ry-card">
      <legend className="ry-id">{name}</legend>
      <div className="ry-form-grid">
        <SelectField
          {...bind('bus', `${name}-bus`)}
          label={t('hardware.bus')}
          choices={{ scsi: 'SCSI', virtio: 'VirtIO Block', sata: 'SATA', ide: 'IDE' }}
        />
        <StorageField
          id={`${name}-storage`}
          label={t('column.storage')}
          node={draft.node}
          value={disk.storage}
          onChange={(next) => set({ storage: next, format: offeredFormat(storages, next, disk.format) })}
          problem={problem !== undefined && !isSizeProblem ? localized(problem) : undefined}
        />
        <NumberField
          id={`${name}-size`}
          label={t('column.size')}
          unit="GiB"
          min={0}
          value={disk.size}
          onChange={(size) => set({ size, sizeChosen: true })}
          problem={isSizeProblem ? localized(problem) : undefined}
          warning={tooLarge ? t('wizard.doesNotFit', { free: format.bytes(storage?.avail ?? 0) }) : undefined}
        />
        <SelectField
          {...bind('format', `${name}-format`)}
          label={t('column.format')}
          choices={newDiskFormats(t, storage?.formats)}
          warning={keyWarning}
        />
      </div>
      <div className="ry-form-checks">
        <CheckField {...bind('discard', `${name}-discard`)} label={t('hardware.discard')} />
        {disk.bus === 'virtio' ? null : (
          <CheckField {...bind('ssd', `${name}-ssd`)} label={t('hardware.ssd')} />
        )}
        {disk.bus === 'scsi' || disk.bus === 'virtio' ? (
          <CheckField
            id={`${name}-iothread`}
            label={t('hardware.iothread')}
            value={disk.iothread ?? draft.ioThreadDefault}
            onChange={(iothread) => set({ iothread })}
          />
        ) : null}
        <Button variant="link" isDanger size="sm" onClick={props.onRemove}>
          {t('wizard.removeDisk', { name })}
        </Button>
      </div>
    </fieldset>
  );
}
