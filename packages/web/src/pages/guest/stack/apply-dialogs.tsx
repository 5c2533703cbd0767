/** Dialogs that apply edited files or newer images to a stack. */
import type { ResultOf } from '@ryokan/api/method.ts';
import { stackApply, stackFiles, stackPreview, stackStatus } from '@ryokan/api/methods/guests/stacks.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { waitForTaskSuccess } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { DiffView } from '../../../components/feedback/diff-view.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { StepDialog, type StepProps } from '../../../forms/core/step-dialog.tsx';
import { CheckField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { draftOf, forgetDraft, keepDraft, type ProjectTexts } from './drafts.ts';
import { FailureOutput } from './output.tsx';
import { noTexts, useProjectFields } from './project-fields.tsx';

interface Props {
  readonly guest: Guest;
  readonly onClose: () => void;
}

type Files = ResultOf<typeof stackFiles>;
type Review = ResultOf<typeof stackPreview> & { readonly digest: string };

/** The snapshot choice and the task of a change, with the output of the failing service. */
function useApply(guest: Guest) {
  const t = useT();
  const maySnapshot = canOnGuest(useCan(), guest, 'VM.Snapshot');
  const [snapshot, setSnapshot] = useShownState(maySnapshot, true, false);
  const [task, setTask] = useState<string>();
  const [hasFailed, setFailed] = useState(false);
  return {
    params: { node: guest.node, vmid: guest.vmid, snapshot },
    task,
    async submit(send: () => Promise<unknown>): Promise<string> {
      setFailed(false);
      const upid = String(await send());
      setTask(upid);
      try {
        await waitForTaskSuccess(upid);
      } catch (error) {
        setFailed(true);
        throw error;
      } finally {
        void invalidate(stackStatus);
      }
      return upid;
    },
    failure: hasFailed ? <FailureOutput guest={guest} /> : null,
    snapshotField: (
      <CheckField
        id="snapshot"
        label={t('stack.snapshot')}
        help={t(maySnapshot ? 'stack.snapshotHelp' : 'stack.mayNotSnapshot')}
        warning={snapshot ? undefined : t('stack.withoutSnapshot')}
        disabled={!maySnapshot}
        value={snapshot}
        onChange={setSnapshot}
      />
    ),
  };
}

export function UpdateImagesDialog({ guest, onClose }: Props) {
  const t = useT();
  const apply = useApply(guest);
  return (
    <FormDialog
      wide
      title={t('stack.update')}
      submit={t('app.updateSubmit')}
      failed=""
      request={requestOf(stackApply, { ...apply.params, pull: true })}
      task={apply.task}
      onSubmit={apply.submit}
      onClose={onClose}
    >
      {apply.failure}
      <p>{t('stack.updateHelp')}</p>
      {apply.snapshotField}
    </FormDialog>
  );
}

export function EditDialog({ guest, onClose }: Props) {
  const t = useT();
  const { node, vmid } = guest;
  const [opened, setOpened] = useState<{ files: Files | undefined; initial: ProjectTexts }>();
  // The files are read once, so that nothing replaces the user's input.
  const answer = useCall(stackFiles, { node, vmid }, { enabled: !opened, staleTime: 0 });
  if (opened) return <Editor guest={guest} {...opened} onClose={onClose} />;
  const isSettled = answer.isFetchedAfterMount && !answer.isFetching;
  const files = answer.error ? undefined : answer.data;
  // After a launch that failed early, only the draft has the texts.
  const initial = files?.compose
    ? { compose: files.compose, env: files['compose-env'] }
    : (draftOf(vmid) ?? (files && { ...noTexts, env: files['compose-env'] }));
  if (isSettled && initial) setOpened({ files, initial });
  return (
    <Dialog size="medium" title={t('stack.edit')} onClose={onClose}>
      <Loaded answer={{ data: undefined, error: isSettled && answer.error, refetch: answer.refetch }}>
        {() => null}
      </Loaded>
    </Dialog>
  );
}

function Editor(props: Props & { files: Files | undefined; initial: ProjectTexts }) {
  const t = useT();
  const { guest, files } = props;
  const { node, vmid } = guest;
  const { texts, fields, isComplete } = useProjectFields(vmid, props.initial);
  const [review, setReview] = useState<Review>();
  const apply = useApply(guest);
  const changed = {
    compose: texts.compose,
    ...(texts.env === files?.['compose-env'] ? {} : { 'compose-env': texts.env }),
  };
  const editStep: StepProps = {
    submit: t('stack.review'),
    ready: isComplete,
    rules: rulesOf(stackPreview),
    async onSubmit() {
      keepDraft(vmid, texts);
      // The digest is read first, so the change is refused unless the files are still those of the diff.
      const { digest } = await api.call(stackFiles, { node, vmid });
      setReview({ ...(await api.call(stackPreview, { node, vmid, ...changed })), digest });
      return stayOpen;
    },
  };
  const reviewStep: StepProps = {
    submit: t('stack.apply'),
    request: requestOf(stackApply, { ...apply.params, ...changed, digest: review?.digest }),
    task: apply.task,
    others: [
      {
        text: t('stack.backToEditor'),
        async run() {
          setReview(undefined);
          return stayOpen;
        },
      },
    ],
    async onSubmit(send) {
      const upid = await apply.submit(send);
      forgetDraft(vmid);
      return upid;
    },
  };
  return (
    <StepDialog
      title={t('stack.edit')}
      steps={['action.edit', 'stack.review']}
      current={review ? 'stack.review' : 'action.edit'}
      onClose={props.onClose}
      {...(review ? reviewStep : editStep)}
    >
      {apply.failure}
      {review ? (
        <>
          <Changes review={review} wasOverlapped={files !== undefined && files.digest !== review.digest} />
          <p>{t('stack.applyHelp')}</p>
          {apply.snapshotField}
        </>
      ) : (
        fields
      )}
    </StepDialog>
  );
}

/** Replaces the hunk headers with an ellipsis between the hunks, and omits remarks about the final newline. */
const diffLines = (diff: string): string[] =>
  diff
    .split('\n')
    .filter((line, index) => /^[ +-]/.test(line) || (index > 0 && line.startsWith('@@')))
    .map((line) => (line.startsWith('@@') ? ' …' : line));

function Changes({ review, wasOverlapped }: { review: Review; wasOverlapped: boolean }) {
  const t = useT();
  const warnings = new Set([
    ...(wasOverlapped ? [t('stack.editedMeanwhile')] : []),
    ...review.warnings.map((warning) => localized(textIn(warning, 'message') ?? '')),
  ]);
  return (
    <>
      {[...warnings].map((text) => (
        <Alert key={text} isInline variant="warning" title={text} />
      ))}
      {review.changes.length === 0 ? <p>{t('stack.noChanges')}</p> : null}
      {review.changes.map(({ path, diff }) =>
        diff === undefined ? (
          <p key={path}>{t('stack.noDiff', { path })}</p>
        ) : (
          <DiffView key={path} path={path} label={t('stack.diffOf', { path })} lines={diffLines(diff)} />
        ),
      )}
    </>
  );
}
