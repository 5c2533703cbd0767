import { windowsDiskNotes } from '@ryokan/api/methods/qemu/windows-advice.ts';
import { Facts } from '../../../components/facts.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { processorText } from '../../../pages/guest/config/device-text.tsx';
import { useFormat } from '../../../util/use-format.ts';
import { DryRunCheck, EquivalentCommands, StartField } from '../confirm-parts.tsx';
import { createParams, diskKeys, isWindows } from './draft.ts';
import { useWizard, vmModel } from './vm-model.ts';

/** Shows a summary of the VM and the equivalent command. */
export function ConfirmStep() {
  const wizard = useWizard();
  const { draft } = wizard;
  return (
    <>
      <VmFacts />
      {windowsDiskNotes(createParams(draft)).map((note) => (
        <Alert key={note.id} isInline variant="warning" component="p" title={localized(note)} />
      ))}
      <StartField wizard={wizard} />
      <DryRunCheck model={vmModel} />
      <EquivalentCommands method={vmModel.method} params={createParams(draft)} />
    </>
  );
}

/** Summary of the VM that will be created. */
export function VmFacts() {
  const t = useT();
  const format = useFormat();
  const { draft } = useWizard();
  const keys = diskKeys(draft.disks, draft.media === 'iso' && draft.iso !== '');
  return (
    <Facts
      rows={[
        [t('column.node'), draft.node],
        [
          t('wizard.vmid'),
          <span key="v" className="ry-id">
            {draft.vmid}
          </span>,
        ],
        [t('column.name'), draft.name || undefined],
        [t('options.displayName'), draft.displayName || undefined],
        [
          t('wizard.iso'),
          draft.media === 'iso' && draft.iso ? (
            <span key="i" className="ry-id">
              {draft.iso}
            </span>
          ) : (
            t('wizard.mediaNone')
          ),
        ],
        ...(isWindows(draft)
          ? [[t('wizard.driverIso'), draft.driverIso || t('wizard.noDriverIso')] as const]
          : []),
        [
          t('hardware.machine'),
          `${draft.machine === 'pc' ? 'i440fx' : 'q35'}, ${draft.bios === 'ovmf' ? 'OVMF (UEFI)' : 'SeaBIOS'}`,
        ],
        [
          t('hardware.processors'),
          processorText({ sockets: Number(draft.sockets), cores: Number(draft.cores), model: draft.cpu }, t),
        ],
        [t('column.memory'), format.bytes(Number(draft.memory) * 1024 ** 2)],
        ...draft.disks.map(
          (disk, index) =>
            [
              keys[index] as string,
              t('wizard.newDisk', { size: `${disk.size} GiB`, storage: disk.storage || '…' }),
            ] as const,
        ),
        ...draft.nics.map(
          (nic, index) => [`net${index}`, `${nic.model}, ${nic.bridge || t('hardware.userNet')}`] as const,
        ),
      ]}
    />
  );
}
