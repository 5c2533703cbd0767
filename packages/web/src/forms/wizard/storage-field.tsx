import { useEffect } from 'react';
import { useNodeNames } from '../../api/hooks.ts';
import { useUnseen } from '../../api/visibility.ts';
import { type ContentType, useTargetStorages } from '../../api/volumes.ts';
import { useT } from '../../i18n/index.ts';
import { StorageSelect } from '../storage-select.tsx';
import { useStoragesOfNode } from './node-choices.ts';
import { sharedFirst } from './storage-order.ts';
import { proposedDiskSize } from './vm/draft.ts';
import { useWizard } from './vm/vm-model.ts';

/** Returns the storages for a new volume with the default first, which is a shared one in a cluster. */
export function useWizardStorages(node: string, content: ContentType) {
  const { storages, loaded } = useTargetStorages(node, content);
  return { storages: useNodeNames().length > 1 ? sharedFirst(storages) : storages, loaded };
}

/** Selects a storage for the given content type and shows its free space. Defaults to the first storage. */
export function StorageField(props: {
  id: string;
  label: string;
  help?: string;
  node: string;
  content?: ContentType;
  value: string;
  onChange: (storage: string) => void;
  problem?: string | undefined;
}) {
  const t = useT();
  const unseenStorages = useUnseen('storages');
  const { storages, loaded } = useWizardStorages(props.node, props.content ?? 'images');
  const first = storages[0]?.storage ?? '';
  const known = storages.some((entry) => entry.storage === props.value);
  const { onChange, value } = props;
  useEffect(() => {
    if (loaded && !known && value !== first) onChange(first);
  }, [loaded, known, value, first, onChange]);
  return (
    <StorageSelect
      {...props}
      value={known ? props.value : ''}
      problem={
        loaded && storages.length === 0 ? (unseenStorages?.text ?? t('wizard.noStorage')) : props.problem
      }
      empty={loaded ? undefined : t('page.loading')}
      storages={storages}
    />
  );
}

/** Assigns the node's first storage to disks that have none on this node, even if the user never opens the disks step. */
export function useFirstStorage(): void {
  const { draft, change } = useWizard();
  const { storages } = useWizardStorages(draft.node, 'images');
  const first = storages[0]?.storage;
  const { disks, efiStorage } = draft;
  // The format is kept, so that a disk that was to be encrypted is never created without encryption.
  useStoragesOfNode(draft.node, 'images', (ifOffered) =>
    change((now) => ({
      efiStorage: ifOffered(now.efiStorage),
      disks: now.disks.map((disk) => ({ ...disk, storage: ifOffered(disk.storage) })),
    })),
  );
  const needsDefault = efiStorage === '' || disks.some((disk) => disk.storage === '');
  useEffect(() => {
    if (!needsDefault || first === undefined) return;
    change((now) => ({
      efiStorage: now.efiStorage || first,
      disks: now.disks.map((disk) => ({ ...disk, storage: disk.storage || first })),
    }));
  }, [needsDefault, first, change]);
  useProposedDiskSize(storages.find(({ storage }) => storage === disks[0]?.storage)?.avail);
}

function useProposedDiskSize(freeBytes: number | undefined): void {
  const { draft, change } = useWizard();
  const size = proposedDiskSize(draft, freeBytes);
  const isCurrent = size === draft.disks[0]?.size;
  useEffect(() => {
    if (isCurrent || size === undefined) return;
    change((now) => ({ disks: now.disks.map((disk, index) => (index === 0 ? { ...disk, size } : disk)) }));
  }, [isCurrent, size, change]);
}
