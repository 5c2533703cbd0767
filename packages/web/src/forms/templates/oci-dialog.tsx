import { Button } from '@patternfly/react-core';
import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { ociPull, ociTags } from '@ryokan/api/methods/storage/templates.ts';
import { useState } from 'react';
import { invalidate } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { waitForTaskSuccess } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { useT } from '../../i18n/index.ts';
import { schemaProblem } from '../core/rules.ts';
import { useChoice } from '../core/shown-state.ts';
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
  const [text, setText] = useState('');
  const [chosenTag, setChosenTag] = useState('');
  const [tags, setTags] = useState<readonly string[]>();
  const [fetchingTags, setFetchingTags] = useState(false);
  const [tagsError, setTagsError] = useState<unknown>();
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
        problem={tagProblem}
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
