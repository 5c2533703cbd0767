import { useCan } from '../../../../api/privileges.ts';
import { useUnseen } from '../../../../api/visibility.ts';
import { useVolumes, volumeName } from '../../../../api/volumes.ts';
import { RadioOptions } from '../../../../forms/core/radio-options.tsx';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { SelectField } from '../../../../forms/fields.tsx';
import { useT } from '../../../../i18n/index.ts';
import { useFormat } from '../../../../util/use-format.ts';
import { ConfigDialog } from '../../config/config-dialog.tsx';
import { freeKey, readDrive } from '../../config/config-model.ts';
import { driveString } from '../../config/device-change.ts';
import { BusField, cdromBuses } from './bus-field.tsx';
import type { DeviceDialogProps } from './dialog-props.ts';

type Medium = 'image' | 'none' | 'cdrom';

export function CdromDialog({ target, entries, row, onClose }: DeviceDialogProps) {
  const t = useT();
  const unseenFiles = useUnseen('files');
  const mayUseHostDrive = useCan()('/', 'Sys.Console');
  const format = useFormat();
  const before = row ? (readDrive(row.id, row.next[row.id] ?? row.now[row.id] ?? '')?.file ?? 'none') : '';
  const [{ medium, iso, bus }, bind] = useFields({
    medium: (before === 'none' || before === 'cdrom' ? before : 'image') as Medium,
    iso: before === 'none' || before === 'cdrom' ? '' : before,
    bus: 'ide' as (typeof cdromBuses)[number],
  });
  const { volumes, loaded } = useVolumes(target.node, 'iso');
  const key = row?.id ?? freeKey(bus, new Set(entries.keys()));
  const file = medium === 'image' ? iso : medium;
  const sorted = [...volumes].sort((a, b) => (a.volid < b.volid ? -1 : 1));
  return (
    <ConfigDialog
      title={row ? t('cdrom.changeTitle', { key: row.id }) : t('cdrom.add')}
      submit={row ? t('cdrom.insert') : t('access.add')}
      target={target}
      change={
        key && file && file !== before ? { [key]: driveString(key, { file, media: 'cdrom' }) } : undefined
      }
      onClose={onClose}
    >
      {row ? null : <BusField bus={bus} buses={cdromBuses} freeKey={key} onChange={bind('bus').onChange} />}
      <RadioOptions
        name="medium"
        {...bind('medium')}
        ways={[
          {
            key: 'image',
            label: t('wizard.iso'),
            body: (
              <SelectField
                {...bind('iso')}
                required
                label={t('wizard.iso')}
                help={loaded && sorted.length === 0 ? (unseenFiles?.text ?? t('wizard.noIso')) : undefined}
                choices={[
                  { value: '', label: loaded ? t('wizard.chooseIso') : t('page.loading'), disabled: true },
                  ...sorted.map((volume) => ({
                    value: volume.volid,
                    label: `${volumeName(volume.volid)} (${volume.volid.split(':')[0]}, ${format.bytes(volume.size ?? 0)})`,
                  })),
                ]}
              />
            ),
          },
          { key: 'none', label: t('hardware.emptyDrive') },
          { key: 'cdrom', label: t('hardware.hostDrive'), disabled: !mayUseHostDrive },
        ]}
      />
      {target.running && row ? <p className="ry-subtle">{t('cdrom.swapHelp')}</p> : null}
    </ConfigDialog>
  );
}
