import { Button } from '@patternfly/react-core';
import { useSession } from '../../../api/session.ts';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { Advanced } from '../../core/advanced.tsx';
import { bindingsOf } from '../../core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../fields.tsx';
import { StorageField, useWizardStorages } from '../storage-field.tsx';
import { problemText } from '../wizard-state.ts';
import { useContainer } from './container-model.ts';
import { emptyMount, type MountDraft, mountOptions, type VolumeDraft } from './draft.ts';

const GiB = 1024 ** 3;

export function DisksStep() {
  const t = useT();
  const { draft, change } = useContainer();
  const setMount = (index: number, mount: MountDraft) =>
    change({ mounts: draft.mounts.map((existing, at) => (at === index ? mount : existing)) });
  return (
    <>
      <fieldset className="ry-card">
        <legend>{t('container.rootfs')}</legend>
        <VolumeFields
          name="rootfs"
          volume={draft.rootfs}
          onChange={(part) => change({ rootfs: { ...draft.rootfs, ...part } })}
        />
        <VolumeOptions
          name="rootfs"
          volume={draft.rootfs}
          onChange={(part) => change({ rootfs: { ...draft.rootfs, ...part } })}
        />
      </fieldset>
      {draft.mounts.map((mount, index) => (
        <MountFields
          // biome-ignore lint/suspicious/noArrayIndexKey: mount points are identified by their index
          key={index}
          name={`mp${index}`}
          mount={mount}
          onChange={(next) => setMount(index, next)}
          onRemove={() => change({ mounts: draft.mounts.filter((_, at) => at !== index) })}
        />
      ))}
      <div>
        <Button
          variant="secondary"
          onClick={() =>
            change({ mounts: [...draft.mounts, { ...emptyMount, storage: draft.rootfs.storage }] })
          }
        >
          {t('container.addMount')}
        </Button>
      </div>
    </>
  );
}

function MountFields(props: {
  name: string;
  mount: MountDraft;
  onChange: (mount: MountDraft) => void;
  onRemove: () => void;
}) {
  const t = useT();
  const { problems } = useContainer();
  const isRoot = useSession()?.username === 'root@pam';
  const { name, mount } = props;
  const set = (part: Partial<MountDraft>) => props.onChange({ ...mount, ...part });
  const isVolume = mount.source === 'volume';
  const bind = bindingsOf(mount, set);
  return (
    <fieldset className="ry-card">
      <legend className="ry-id">{name}</legend>
      <div className="ry-form-grid">
        <TextField
          {...bind('path', `${name}-path`)}
          label={t('container.path')}
          help={t('container.pathHelp')}
          placeholder="/srv/data"
          required
          mono
          problem={problemText(problems, `${name}.path`)}
        />
        {isRoot ? (
          <SelectField
            {...bind('source', `${name}-source`)}
            label={t('newct.source')}
            choices={{ volume: t('container.newVolume'), directory: t('container.directory') }}
          />
        ) : null}
      </div>
      {isVolume ? (
        <VolumeFields name={name} volume={mount} onChange={set} />
      ) : (
        <TextField
          {...bind('directory', `${name}-directory`)}
          label={t('container.directory')}
          help={t('container.directoryHelp')}
          placeholder="/srv/shared"
          required
          mono
          problem={problemText(problems, `${name}.directory`)}
        />
      )}
      <div className="ry-form-checks">
        {isVolume ? (
          <CheckField {...bind('backup', `${name}-backup`)} label={t('hardware.inBackups')} />
        ) : null}
        <CheckField {...bind('ro', `${name}-ro`)} label={t('hardware.readOnly')} />
      </div>
      {isVolume ? <VolumeOptions name={name} volume={mount} onChange={set} /> : null}
      <div>
        <Button variant="link" isDanger isInline size="sm" onClick={props.onRemove}>
          {t('wizard.removeDisk', { name })}
        </Button>
      </div>
    </fieldset>
  );
}

interface VolumeProps {
  readonly name: string;
  readonly volume: VolumeDraft;
  readonly onChange: (part: Partial<VolumeDraft>) => void;
}

/** Storage and size fields for a new volume. */
function VolumeFields({ name, volume, onChange }: VolumeProps) {
  const t = useT();
  const format = useFormat();
  const { draft, problems } = useContainer();
  const { storages } = useWizardStorages(draft.node, 'rootdir');
  const free = storages.find((candidate) => candidate.storage === volume.storage)?.avail;
  const tooLarge = free !== undefined && Number(volume.size) * GiB > free;
  const bind = bindingsOf(volume, onChange);
  return (
    <div className="ry-form-grid">
      <StorageField
        {...bind('storage', `${name}-storage`)}
        label={t('column.storage')}
        node={draft.node}
        content="rootdir"
        problem={problemText(problems, `${name}.storage`) ?? problemText(problems, name)}
      />
      <NumberField
        {...bind('size', `${name}-size`)}
        label={t('column.size')}
        unit="GiB"
        min={0}
        problem={problemText(problems, `${name}.size`)}
        warning={tooLarge ? t('wizard.tooLarge', { free: format.bytes(free) }) : undefined}
      />
    </div>
  );
}

/** Advanced mount options for a volume. */
function VolumeOptions({ name, volume, onChange }: VolumeProps) {
  const t = useT();
  const { draft } = useContainer();
  return (
    <Advanced title={t('word.advanced')}>
      <div className="ry-form-grid">
        <SelectField
          id={`${name}-acl`}
          label={t('container.acl')}
          value={volume.acl}
          onChange={(acl) => onChange({ acl })}
          choices={[
            { value: '', label: t('container.aclDefault') },
            { value: '1', label: t('newct.on') },
            { value: '0', label: t('newct.off') },
          ]}
        />
      </div>
      <CheckField
        id={`${name}-quota`}
        label={t('container.quota')}
        help={t('container.quotaHelp')}
        value={volume.quota && !draft.unprivileged}
        disabled={draft.unprivileged}
        onChange={(quota) => onChange({ quota })}
      />
      <fieldset className="ry-form-rows">
        <legend className="ry-small-heading">{t('container.mountOptions')}</legend>
        <div className="ry-form-checks">
          {mountOptions.map((option) => (
            <CheckField
              key={option}
              id={`${name}-${option}`}
              label={option}
              value={volume.mountoptions.includes(option)}
              onChange={(checked) =>
                onChange({
                  mountoptions: mountOptions.filter((candidate) =>
                    candidate === option ? checked : volume.mountoptions.includes(candidate),
                  ),
                })
              }
            />
          ))}
        </div>
      </fieldset>
    </Advanced>
  );
}
