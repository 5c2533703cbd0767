import { Button, Form } from '@patternfly/react-core';
import { ApiError } from '@ryokan/api/client.ts';
import { type ReactNode, useId, useState } from 'react';
import { useTasks } from '../api/hooks.ts';
import { follow } from '../api/run.ts';
import { Dialog } from '../components/dialog.tsx';
import { ErrorNotice } from '../components/feedback/error-notice.tsx';
import { RunningTasks } from '../components/feedback/running-tasks.tsx';
import { useT } from '../i18n/index.ts';

/** The result of a call after which the dialog stays: its next step or a result is to be seen. */
export const stayOpen = Symbol('stay open');

export interface FormDialogProps {
  readonly title: string;
  readonly submit: string;
  readonly ready: boolean;
  /** For long texts. */
  readonly wide?: boolean;
  /** True: something is lost or interrupted by it. */
  readonly danger?: boolean;
  /** Closes the dialog when it resolves, unless it resolves to `stayOpen`. */
  readonly onSubmit: () => Promise<unknown>;
  /** Further buttons, which work as the main one does. */
  readonly others?: readonly {
    readonly text: string;
    readonly disabled?: boolean;
    readonly run: () => Promise<unknown>;
  }[];
  /** The task that a call waits for: its progress is shown, and it continues when the dialog is closed. */
  readonly task?: string | undefined;
  /** What is said above the reason of a failed call; '' leaves the reason alone. */
  readonly failed?: string;
  /** The title of an error after which there is nothing left to submit; undefined for all others. */
  readonly endedBy?: (error: unknown) => string | undefined;
  /** Stands above the form, such as a choice between several dialogs. */
  readonly header?: ReactNode;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

const fields = ':is(input:not([hidden]), select, textarea):not(:disabled)';

/** The dialog of every form: a refused call leaves everything as it was typed. */
export function FormDialog(props: FormDialogProps) {
  const t = useT();
  const id = useId();
  const [form, cancel] = [`${id}form`, `${id}cancel`];
  /** The text of the button whose call runs. */
  const [busy, setBusy] = useState<string>();
  const [error, setError] = useState<unknown>();
  const { task, others = [] } = props;
  const running = useTasks().filter((one) => one.upid === task && one.endtime === undefined);
  const end = error === undefined ? undefined : props.endedBy?.(error);
  const ready = props.ready && end === undefined && busy === undefined;
  const call = async (button: string, work: () => Promise<unknown>) => {
    setBusy(button);
    setError(undefined);
    try {
      if ((await work()) !== stayOpen) props.onClose();
    } catch (failure) {
      setError(failure);
    }
    setBusy(undefined);
  };
  const submit = () => {
    if (ready) void call(props.submit, props.onSubmit);
  };
  const close = () => {
    // A message says how the task ends.
    if (busy !== undefined) follow(task);
    props.onClose();
  };
  return (
    <Dialog
      title={props.title}
      size={props.wide ? 'medium' : 'small'}
      danger={props.danger ?? false}
      onClose={close}
      // The form's first field, or the button that changes nothing.
      focus={`[id="${form}"] ${fields}, [id="${cancel}"]`}
      buttons={
        <>
          <Button
            variant={props.danger ? 'danger' : 'primary'}
            onClick={submit}
            isLoading={busy === props.submit}
            isDisabled={!ready}
          >
            {props.submit}
          </Button>
          {others.map((one) => (
            <Button
              key={one.text}
              variant="secondary"
              onClick={() => void call(one.text, one.run)}
              isLoading={busy === one.text}
              isDisabled={busy !== undefined || (one.disabled ?? false)}
            >
              {one.text}
            </Button>
          ))}
          <Button id={cancel} variant="link" onClick={close}>
            {t(end === undefined && running.length === 0 ? 'action.cancel' : 'action.close')}
          </Button>
        </>
      }
    >
      {props.header}
      <Form
        id={form}
        onSubmit={(event) => {
          event.preventDefault();
          submit();
        }}
      >
        <div aria-live="assertive">
          {error === undefined ? null : <Failure error={error} title={end ?? props.failed} />}
        </div>
        {props.children}
        <RunningTasks tasks={running} />
        {/* Enter in a field submits. */}
        <input type="submit" hidden />
      </Form>
    </Dialog>
  );
}

function Failure({ error, title }: { error: unknown; title: string | undefined }) {
  if (title === undefined) return <FormError error={error} />;
  return title === '' ? <ErrorNotice error={error} /> : <ErrorNotice title={title} error={error} />;
}

/** A refused form: what was wrong with its values, or why the call failed. */
export function FormError({ error }: { error: unknown }) {
  const t = useT();
  const refused = error instanceof ApiError && Object.keys(error.errors).length > 0;
  return <ErrorNotice title={refused ? t('config.refused') : t('config.failed')} error={error} />;
}
