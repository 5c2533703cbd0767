import { useT } from '../../../i18n/index.ts';
import { bindingsOf } from '../../core/use-fields.ts';
import { CheckField, SelectField } from '../../fields.tsx';
import { scsiControllers } from '../../scsi-controllers.ts';
import { StorageField } from '../storage-field.tsx';
import { problemText } from '../wizard-state.ts';
import { useWizard } from './vm-model.ts';

export function SystemStep() {
  const t = useT();
  const { draft, change, problems } = useWizard();
  const bind = bindingsOf(draft, change);
  return (
    <>
      <SelectField
        {...bind('machine')}
        label={t('hardware.machine')}
        choices={{ q35: 'q35', pc: 'i440fx' }}
      />
      <SelectField
        {...bind('bios')}
        label={t('hardware.bios')}
        choices={{ seabios: 'SeaBIOS', ovmf: 'OVMF (UEFI)' }}
      />
      {draft.bios === 'ovmf' ? (
        <>
          <StorageField
            {...bind('efiStorage', 'efi-storage')}
            label={t('wizard.efiStorage')}
            help={t('wizard.efiHelp')}
            node={draft.node}
            problem={problemText(problems, 'efidisk0')}
          />
          <CheckField
            {...bind('efiKeys', 'efi-keys')}
            label={t('wizard.efiKeys')}
            help={t('wizard.efiKeysHelp')}
          />
          <CheckField {...bind('tpm')} label={t('tpm.add')} help={t('tpm.help')} />
        </>
      ) : null}
      <SelectField {...bind('scsihw')} label={t('hardware.scsihw')} choices={scsiControllers} />
      <SelectField
        {...bind('vga')}
        label={t('hardware.display')}
        choices={{
          std: t('wizard.vgaStd'),
          virtio: 'VirtIO-GPU',
          qxl: 'QXL',
          serial0: t('word.serialConsole'),
          none: t('wizard.vgaNone'),
        }}
      />
      <CheckField
        id="serial"
        label={t('word.serialConsole')}
        help={t('wizard.serialHelp')}
        value={draft.serial || draft.vga === 'serial0'}
        disabled={draft.vga === 'serial0'}
        onChange={(serial) => change({ serial })}
      />
      <CheckField {...bind('agent')} label={t('options.agent')} help={t('wizard.agentHelp')} />
    </>
  );
}
