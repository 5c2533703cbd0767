import { Button } from '@patternfly/react-core';
import {
  cloudInitDump,
  maxSnippetBytes,
  snippetRead,
  snippetWrite,
} from '@ryokan/api/methods/qemu/qemu-cloudinit.ts';
import { useState } from 'react';
import { useCall } from '../../../../api/query.ts';
import { requestOf } from '../../../../api/request.ts';
import { run } from '../../../../api/run.ts';
import { api } from '../../../../api/session.ts';
import { volumeName } from '../../../../api/volumes.ts';
import { ErrorNotice } from '../../../../components/feedback/error-notice.tsx';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { AreaField, SelectField, TextField } from '../../../../forms/fields.tsx';
import { FormDialog } from '../../../../forms/form-dialog.tsx';
import { useT } from '../../../../i18n/index.ts';
import type { DialogTarget } from '../../config/dialog-target.ts';
import { configReads } from '../../config/use-entries.ts';
import type { FileKind } from './cloudinit-model.ts';

interface Props {
  readonly target: DialogTarget;
  readonly kind: FileKind;
  /** Volume ID of the snippet to edit, or undefined to create a new one. */
  readonly volid: string | undefined;
  /** Storages that support snippets. */
  readonly storages: readonly string[];
  /** Volume IDs of the existing snippets. */
  readonly taken: readonly string[];
  readonly onClose: () => void;
  readonly onSaved: (volid: string) => void;
}

const initialContent: Readonly<Record<FileKind, string>> = {
  user: '#cloud-config\n',
  vendor: '#cloud-config\n',
  network: 'version: 1\nconfig: []\n',
  meta: 'instance-id: \n',
};

/** Snippet editor, so that users can write snippets without shell access to the node. */
export default function SnippetDialog(props: Props) {
  const t = useT();
  const { target, kind, volid, storages } = props;
  const { node, vmid } = target;
  const [{ storage, name, text }, bind, set] = useFields({
    storage: volid?.split(':')[0] ?? storages[0] ?? '',
    name: volid ? volumeName(volid) : `vm-${vmid}-${kind}.yaml`,
    text: volid ? undefined : initialContent[kind],
  });
  const before = useCall(
    snippetRead,
    { node, storage, name },
    { enabled: volid !== undefined, staleTime: 0 },
  );
  // The digest must belong to the text that the user edits, so neither may come from the cache or a later response.
  const [opened, setOpened] = useState<typeof before.data>();
  if (volid !== undefined && !opened && before.isFetchedAfterMount && before.isSuccess) {
    setOpened(before.data);
    set({ text: before.data.content });
  }
  const read = opened?.content;
  const isTaken = volid === undefined && props.taken.includes(`${storage}:snippets/${name}`);
  const isValidName = /^[\w+=-][\w.+=-]*$/.test(name);
  const tooLong = new TextEncoder().encode(text ?? '').length > maxSnippetBytes;
  const loadGenerated = () =>
    kind === 'vendor'
      ? undefined
      : run(t('config.failed'), async () =>
          set({ text: await api.call(cloudInitDump, { node, vmid, type: kind }) }),
        );
  const digest = opened?.digest ?? '';
  return (
    <FormDialog
      title={volid ? t('cloudinit.snippetTitle', { name }) : t('cloudinit.newSnippet')}
      ready={text !== undefined && isValidName && !isTaken && !tooLong && text !== read}
      wide
      onClose={props.onClose}
      request={requestOf(snippetWrite, { node, storage, name, content: text ?? '', digest })}
      refresh={[snippetRead, ...configReads]}
      onSubmit={async (send) => {
        const saved = await send();
        props.onSaved(saved.volid);
      }}
    >
      {volid ? null : (
        <div className="ry-form-grid">
          <TextField
            {...bind('name', 'snippet-name')}
            label={t('cloudinit.snippetName')}
            mono
            problem={
              isTaken ? t('cloudinit.snippetTaken') : isValidName ? undefined : t('cloudinit.snippetForm')
            }
            trim
          />
          <SelectField
            {...bind('storage', 'snippet-storage')}
            label={t('column.storage')}
            choices={storages}
          />
        </div>
      )}
      {before.error && read === undefined ? (
        <ErrorNotice error={before.error} onRetry={() => void before.refetch()} />
      ) : null}
      <AreaField
        id="snippet-text"
        label={t('cloudinit.snippetText')}
        help={volid ? t('cloudinit.snippetOthers') : t('cloudinit.snippetBody')}
        problem={tooLong ? t('cloudinit.snippetTooLong') : undefined}
        mono
        rows={16}
        disabled={text === undefined}
        value={text ?? ''}
        onChange={bind('text').onChange}
      />
      {kind === 'vendor' || volid ? null : (
        <div>
          <Button variant="link" isInline onClick={() => void loadGenerated()}>
            {t('cloudinit.snippetFromGenerated')}
          </Button>
        </div>
      )}
    </FormDialog>
  );
}
