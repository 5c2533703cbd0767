/** Menu entries and dialogs for editing or removing a storage definition. */
import { storageDelete, storageList } from '@ryokan/api/methods/storage/storage.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { type MenuEntry, RowMenu } from '../../../components/tables/row-menu.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { type StorageDefinition, StorageDialog } from './storage-dialog.tsx';

/** The open dialog and the storage it applies to. */
export interface OpenDefinition {
  readonly what: 'edit' | 'remove';
  readonly definition: StorageDefinition;
}

export const storageEntries = (
  t: Translate,
  definition: StorageDefinition,
  onOpen: (open: OpenDefinition) => void,
): MenuEntry[] => [
  { key: 'edit', label: t('action.edit'), onClick: () => onOpen({ what: 'edit', definition }) },
  {
    key: 'remove',
    label: t('action.remove'),
    danger: true,
    onClick: () => onOpen({ what: 'remove', definition }),
  },
];

export function StorageDefinitionDialog(
  props: OpenDefinition & { onClose: () => void; onRemoved?: (() => void) | undefined },
) {
  const t = useT();
  const { definition, onClose, onRemoved } = props;
  const { storage, digest } = definition;
  if (props.what === 'edit') return <StorageDialog definition={definition} onClose={onClose} />;
  return (
    <ConfirmDialog
      title={t('access.removeTitle', { name: storage })}
      confirm={t('action.remove')}
      onClose={onClose}
      request={requestOf(storageDelete, { storage, ...(digest ? { digest } : {}) })}
      refresh={[storageList]}
      run={async (send) => {
        await send();
        onRemoved?.();
      }}
    >
      <p>{t('storage.removeBody')}</p>
    </ConfirmDialog>
  );
}

/** Actions menu on the detail page of a storage. */
export default function StorageActions(props: { definition: StorageDefinition; onRemoved?: () => void }) {
  const t = useT();
  const { definition } = props;
  const [open, setOpen] = useState<OpenDefinition>();
  return (
    <>
      <RowMenu
        label={t('table.actionsOf', { name: definition.storage })}
        entries={storageEntries(t, definition, setOpen)}
      />
      {open ? (
        <StorageDefinitionDialog {...open} onClose={() => setOpen(undefined)} onRemoved={props.onRemoved} />
      ) : null}
    </>
  );
}
