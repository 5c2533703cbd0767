import { Button } from '@patternfly/react-core';
import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { ociPull, ociTags } from '@ryokan/api/methods/storage/templates.ts';
import { useState } from 'react';
import { invalidate } from '../../api/query.ts';
import { waitForTaskSuccess } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { useT } from '../../i18n/index.ts';
import { SelectField, TextField } from '../fields.tsx';
import { FormDialog } from '../form-dialog.tsx';
import type { TemplateDialogProps } from './catalogue-dialog.tsx';
import { archiveName, orderedTags, parseReference } from './oci-reference.ts';

/**
 * Creates a template from an OCI image. The user enters the repository and tag, and the node pulls the image
 * in a task.
 */
export default function OciDialog({ node, storages, header, onClose, onDone }: TemplateDialogProps) {
  const t = useT();
  const [storage, setStorage] = useState(storages[0] ?? '');
  const [text, setText] = useState('');
  const [chosenTag, setChosenTag] = useState('');
  const [tags, setTags] = useState<readonly string[]>();
  const [fetchingTags, setFetchingTags] = useState(false);
  const [tagsError, setTagsError] = useState<unknown>();
  const [upid, setUpid] = useState<string>();
  const reference = parseReference(text);
  const { repository } = reference;
  const tag = (chosenTag || reference.tag).trim();
  const fetchTags = async () => {
    setFetchingTags(true);
    setTagsError(undefined);
    try {
      const found = orderedTags(await api.call(ociTags, { node, reference: repository }));
      setTags(found);
      if (tag === '' || !found.includes(tag)) setChosenTag(found[0] ?? '');
    } catch (error) {
      setTagsError(error);
    }
    setFetchingTags(false);
  };
  const pull = async () => {
    const filename = archiveName({ repository, tag });
    const task = await api.call(ociPull, { node, storage, reference: `${repository}:${tag}`, filename });
    setUpid(task);
    await waitForTaskSuccess(task);
    await invalidate(volumeList);
    onDone?.(`${storage}:vztmpl/${filename}`);
  };
  return (
    <FormDialog
      wide
      title={t('templates.add')}
      submit={t('oci.pull')}
      failed={t('oci.failed')}
      ready={repository !== '' && tag !== '' && storage !== ''}
      header={header}
      task={upid}
      onClose={onClose}
      onSubmit={pull}
    >
      <p>{t('oci.description')}</p>
      <TextField
        id="oci-reference"
        label={t('oci.reference')}
        help={t('oci.referenceHelp')}
        placeholder="registry.example.com/team/app"
        required
        mono
        value={text}
        onChange={(value) => {
          setText(value);
          setChosenTag('');
          setTags(undefined);
        }}
      />
      {tagsError ? <ErrorNotice title={t('oci.tagsFailed')} error={tagsError} /> : null}
      <div className="ry-inline-action">
        {/* Pressing Enter fetches the tags. Once the tags are loaded, pressing Enter pulls the image. */}
        <Button
          type={tags ? 'button' : 'submit'}
          variant="secondary"
          isDisabled={repository === '' || fetchingTags}
          isLoading={fetchingTags}
          onClick={(event) => {
            event.preventDefault();
            void fetchTags();
          }}
        >
          {t('oci.ask')}
        </Button>
        <span className="ry-subtle" role="status">
          {tags ? t('oci.tagCount', { count: tags.length }) : ''}
        </span>
      </div>
      <TextField
        id="oci-tag"
        label={t('oci.tag')}
        placeholder="latest"
        required
        mono
        suggestions={tags ?? []}
        value={chosenTag || reference.tag}
        onChange={setChosenTag}
      />
      {storages.length > 1 ? (
        <SelectField
          id="oci-storage"
          label={t('column.storage')}
          value={storage}
          onChange={setStorage}
          choices={storages.map((name) => ({ value: name, label: name }))}
        />
      ) : null}
    </FormDialog>
  );
}
