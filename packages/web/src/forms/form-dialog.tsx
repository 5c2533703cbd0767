import { Button, Form } from '@patternfly/react-core';
import { ApiError } from '@ryokan/api/client.ts';
import { type ReactNode, useId, useState } from 'react';
import { useTasks } from '../api/hooks.ts';
import { trackTask } from '../api/run.ts';
import { Dialog } from '../components/dialog.tsx';
import { ErrorNotice } from '../components/feedback/error-notice.tsx';
import { RunningTasks } from '../components/feedback/running-tasks.tsx';
import { useT } from '../i18n/index.ts';

/**
 * Return this from a submit handler to keep the dialog open, for example to show the next step or a result.
 */
export const stayOpen = Symbol('stay open');

export interface FormDialogProps {
  readonly title: string;
  readonly submit: string;
  readonly ready: boolean;
  /** Uses a wider dialog, for long text. */
  readonly wide?: boolean;
  /** Whether the action is destructive or disruptive. */
  readonly danger?: boolean;
  /** Submit handler. The dialog closes when it resolves, unless it resolves to `stayOpen`. */
  readonly onSubmit: () => Promise<unknown>;
  /** Secondary buttons, whose handlers behave like `onSubmit`. */
  readonly others?: readonly {
    readonly text: string;
    readonly disabled?: boolean;
    readonly run: () => Promise<unknown>;
  }[];
  /**
   * UPID of the task that the submit handler is waiting for. The dialog shows its progress, and the task
   * continues if the dialog is closed.
   */
  readonly task?: string | undefined;
  /** Title shown above the error message when the call fails. Use '' to show the message without a title. */
  readonly failed?: string;
  /**
   * Returns a title if the error is final, meaning that the form cannot be submitted again. Returns undefined
   * for all other errors.
   */
  readonly endedBy?: (error: unknown) => string | undefined;
  /** Content shown above the form, such as a switch between related dialogs. */
  readonly header?: ReactNode;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

const fields = ':is(input:not([hidden]), select, textarea):not(:disabled)';

/** Base dialog for all forms. If the call fails, the dialog stays open and keeps the user's input. */
export function FormDialog(props: FormDialogProps) {
  const t = useT();
  const id = useId();
  const [form, cancel] = [`${id}form`, `${id}cancel`];
  /** Label of the button whose call is in progress. */
  const [busy, setBusy] = useState<string>();
  const [error, setError] = useState<unknown>();
  const { task, others = [] } = props;
  const running = useTasks().filter(
    (candidate) => candidate.upid === task && candidate.endtime === undefined,
  );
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
    // Track the task so that a toast reports its result.
    if (busy !== undefined) trackTask(task);
    props.onClose();
  };
  return (
    <Dialog
      title={props.title}
      size={props.wide ? 'medium' : 'small'}
      danger={props.danger ?? false}
      onClose={close}
      // Focus the first field, or the Cancel button if there are no fields.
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
          {others.map((other) => (
            <Button
              key={other.text}
              variant="secondary"
              onClick={() => void call(other.text, other.run)}
              isLoading={busy === other.text}
              isDisabled={busy !== undefined || (other.disabled ?? false)}
            >
              {other.text}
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
        {/* Lets the Enter key submit the form. */}
        <input type="submit" hidden />
      </Form>
    </Dialog>
  );
}

function Failure({ error, title }: { error: unknown; title: string | undefined }) {
  if (title === undefined) return <FormError error={error} />;
  return title === '' ? <ErrorNotice error={error} /> : <ErrorNotice title={title} error={error} />;
}

/** Shows why a form submission failed: invalid values or another error. */
export function FormError({ error }: { error: unknown }) {
  const t = useT();
  const refused = error instanceof ApiError && Object.keys(error.errors).length > 0;
  return <ErrorNotice title={refused ? t('config.refused') : t('config.failed')} error={error} />;
}
