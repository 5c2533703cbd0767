import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { ociPull, ociTags } from '@ryokan/api/methods/storage/templates.ts';
import { useState } from 'react';
import { invalidate } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { waitForTaskSuccess } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { useT } from '../../i18n/index.ts';
import { LookupButton } from '../core/lookup-button.tsx';
import { schemaProblem } from '../core/rules.ts';
import { useChoice } from '../core/shown-state.ts';
import { useFields } from '../core/use-fields.ts';
import { SelectField, TextField } from '../fields.tsx';
import { useStorageChecks, useVolumeExists } from '../file-checks.ts';
import { FormDialog } from '../form-dialog.tsx';
import type { TemplateDialogProps } from './catalogue-dialog.tsx';
import { archiveName, orderedTags, parseReference } from './oci-reference.ts';

/**
 * Creates a template from an OCI image. The user enters the repository and tag, and the node pulls the image
 * in a task.
 */
export default function OciDialog({ node, storages, header, onClose, onDone }: TemplateDialogProps) {
  const t = useT();
  const [storage, setStorage] = useChoice(storages);
  const [{ text, chosenTag }, bind, set] = useFields({ text: '', chosenTag: '' });
  const [tags, setTags] = useState<readonly string[]>();
  const [upid, setUpid] = useState<string>();
  const reference = parseReference(text);
  const { repository } = reference;
  const tag = (chosenTag || reference.tag).trim();
  const filename = archiveName({ repository, tag });
  const volid = `${storage}:vztmpl/${filename}`;
  const isValid = (image: string) => !schemaProblem(ociPull.params.properties.reference, image);
  const isRepositoryValid = isValid(`${repository}:latest`);
  const checks = useStorageChecks(node, storage);
  const use = () => {
    onDone?.(volid);
    onClose();
  };
  // The volume that this dialog has just pulled is no obstacle.
  if (useVolumeExists({ node, storage, content: 'vztmpl' }, volid) && upid === undefined)
    checks.push({
      state: 'error',
      text: t('check.templateExists', { name: filename, storage }),
      remedy: onDone && { text: t('templates.use'), run: use },
    });
  const tagProblem = tag === '' || isValid(`app:${tag}`) ? undefined : t('check.ociTag');
  const fetchTags = async () => {
    const found = orderedTags(await api.call(ociTags, { node, reference: repository }));
    setTags(found);
    if (tag === '' || !found.includes(tag)) set({ chosenTag: found[0] ?? '' });
  };
  return (
    <FormDialog
      wide
      title={t('templates.add')}
      submit={t('oci.pull')}
      failed={t('oci.failed')}
      ready={isValid(`${repository}:${tag}`)}
      checks={checks}
      header={header}
      task={upid}
      onClose={onClose}
      request={requestOf(ociPull, { node, storage, reference: `${repository}:${tag}`, filename })}
      onSubmit={async (send) => {
        const task = await send();
        setUpid(task);
        await waitForTaskSuccess(task).catch((error: unknown) => {
          setUpid(undefined);
          throw error;
        });
        await invalidate(volumeList);
        onDone?.(volid);
      }}
    >
      <p>{t('oci.description')}</p>
      <TextField
        id="oci-reference"
        label={t('oci.reference')}
        help={t('oci.referenceHelp')}
        placeholder="registry.example.com/team/app"
        required
        mono
        check={() => (isRepositoryValid ? undefined : t('check.ociReference'))}
        value={text}
        onChange={(value) => {
          set({ text: value, chosenTag: '' });
          setTags(undefined);
        }}
      />
      <LookupButton
        text={t('oci.ask')}
        failed={t('oci.tagsFailed')}
        disabled={repository === ''}
        result={tags && t('oci.tagCount', { count: tags.length })}
        run={fetchTags}
      />
      <TextField
        id="oci-tag"
        label={t('oci.tag')}
        placeholder="latest"
        required
        mono
        problem={tagProblem}
        suggestions={tags ?? []}
        value={chosenTag || reference.tag}
        onChange={bind('chosenTag').onChange}
      />
      {storages.length > 1 ? (
        <SelectField
          id="oci-storage"
          label={t('column.storage')}
          value={storage}
          onChange={setStorage}
          choices={storages}
        />
      ) : null}
    </FormDialog>
  );
}
