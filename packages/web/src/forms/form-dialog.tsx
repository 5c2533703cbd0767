import { Button, Form } from '@patternfly/react-core';
import { ApiError } from '@ryokan/api/client.ts';
import { type ReactNode, useEffect, useId, useRef, useState } from 'react';
import { useDryRun } from '../api/dry-run.ts';
import { useTasks } from '../api/hooks.ts';
import { invalidate } from '../api/query.ts';
import { type ApiRequest, type Requests, requestList, sendRequests, withParams } from '../api/request.ts';
import { trackTask, waitForTaskSuccess } from '../api/run.ts';
import { Dialog } from '../components/dialog.tsx';
import { Consequences } from '../components/feedback/consequences.tsx';
import { ErrorNotice } from '../components/feedback/error-notice.tsx';
import { RunningTasks } from '../components/feedback/running-tasks.tsx';
import { toastError } from '../components/feedback/toasts.tsx';
import { useT } from '../i18n/index.ts';
import { type Check, Checks, type Remedy } from './core/checks.tsx';
import { CommandView } from './core/command-view.tsx';
import { type Confirmation, useConfirmation } from './core/confirmation.tsx';
import { failedCheck } from './core/failed-check.ts';
import { FormContext, type Rules, useFormState } from './core/form-state.ts';
import { useOverride } from './core/override-field.tsx';

export type { Check, Remedy };

/**
 * Return this from a submit handler to keep the dialog open, for example to show the next step or a result.
 */
export const stayOpen = Symbol('stay open');

export interface FormDialogProps<R = unknown> {
  readonly title: string;
  /** Label of the primary button. Defaults to Save. */
  readonly submit?: string | undefined;
  /** Whether the form is complete. If not, an attempt to submit it marks the required fields that are empty. */
  readonly ready?: boolean;
  /** Checks the fields against the API schema before they are submitted: `rulesOf(method)`. */
  readonly rules?: Rules;
  /** Findings about the form as a whole, shown below the fields. An error keeps it from being submitted. */
  readonly checks?: readonly Check[] | undefined;
  /** Whether `checks` is still being determined. The form cannot be submitted until then. */
  readonly checking?: boolean | undefined;
  /** Returns the action to offer with an error of the submit handler. */
  readonly remedyFor?: ((error: unknown) => Remedy | undefined) | undefined;
  /** Uses a wider dialog, for long text. */
  readonly wide?: boolean;
  /** Whether the action is destructive or disruptive. */
  readonly danger?: boolean;
  /** The request or requests that the form sends. The user can view them as commands. */
  readonly request?: Requests<R>;
  /**
   * Whether to show the consequences of `request` according to a dry run, or other requests to use for that. By default,
   * a dangerous dialog does so if it deletes something.
   */
  readonly preview?: boolean | readonly ApiRequest[];
  /** The queries to reload after the request has succeeded, or a function that reloads them. */
  readonly refresh?: readonly { readonly id: string }[] | (() => unknown);
  /** Keeps the dialog open, with the progress, until the task of the request has finished. */
  readonly awaitsTask?: boolean;
  /** Requires the user to type the name of the object. */
  readonly confirmation?: Confirmation | undefined;
  /** The consequence of the `override` parameter, which is offered after a safety check has refused. */
  readonly risk?: string | undefined;
  /** Whether the server is already known to refuse the request without an override. */
  readonly isUnsafe?: boolean;
  /**
   * Submit handler, for a form that does more than `send` its request. The dialog closes when it resolves, unless
   * it resolves to `stayOpen`. If it resolves to a UPID, a toast reports the result when the task has finished.
   */
  readonly onSubmit?: ((send: (guard?: { digest?: string }) => Promise<R>) => Promise<unknown>) | undefined;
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
  /**
   * Whether the call returns a secret that is shown only once. Closing the dialog does not cancel the call and would
   * lose the secret, so the dialog cannot be closed during the call.
   */
  readonly returnsSecret?: boolean;
  /** Content shown above the form, such as a switch between related dialogs. */
  readonly header?: ReactNode;
  readonly onClose: () => void;
  readonly children?: ReactNode;
}

const reveal = (element: HTMLElement | null) => void element?.scrollIntoView({ block: 'nearest' });
const fields = ':is(input:not([hidden]), select, textarea):not(:disabled)';

/**
 * Base dialog for all forms. If the call fails, the dialog stays open, keeps the user's input and shows each
 * error at the field of its parameter.
 */
export function FormDialog<R>(props: FormDialogProps<R>) {
  const t = useT();
  const id = useId();
  const [form, cancel] = [`${id}form`, `${id}cancel`];
  /** Label of the button whose call is in progress. */
  const [busy, setBusy] = useState<string>();
  const [error, setError] = useState<unknown>();
  /** The part of `error` that no field shows. */
  const [notice, setNotice] = useState<unknown>();
  const noticeArea = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (notice !== undefined) noticeArea.current?.scrollIntoView({ block: 'nearest' });
  }, [notice]);
  const [awaited, setAwaited] = useState<string>();
  const [showsCommand, setShowsCommand] = useState(false);
  const {
    task = awaited,
    submit: label = t('action.save'),
    refresh,
    others = [],
    checks = [],
    checking = false,
  } = props;
  const override = useOverride(props.risk, props.isUnsafe);
  const confirmation = useConfirmation(props.confirmation);
  const isReady = (props.ready ?? true) && !override.isMissing && !confirmation.isMissing;
  const state = useFormState(isReady, props.rules);
  const requests = requestList(props.request).map(override.apply);
  const { preview = Boolean(props.danger) && requests.some(({ method }) => method.verb === 'DELETE') } =
    props;
  const dryRun = useDryRun(preview === true ? requests : preview || []);
  const isOutdated = dryRun.reports.some(({ consequences }) => consequences === undefined);
  const allChecks: readonly Check[] = [
    ...checks,
    ...failedCheck(dryRun.error, t),
    ...(isOutdated ? [{ state: 'warning', text: t('consequences.unknown') } as const] : []),
  ];
  const send = async (guard?: object) => {
    const result = await sendRequests(requests.map((request) => withParams(request, guard)));
    if (props.awaitsTask) {
      setAwaited(String(result));
      await waitForTaskSuccess(String(result)).finally(() => setAwaited(undefined));
    }
    if (refresh) await (typeof refresh === 'function' ? refresh() : invalidate(...refresh));
    return result as R;
  };
  const onSubmit = () =>
    props.onSubmit?.(send) ?? send().then((result) => (props.awaitsTask ? undefined : result));
  const running = useTasks().filter(
    (candidate) => candidate.upid === task && candidate.endtime === undefined,
  );
  const end = error === undefined ? undefined : props.endedBy?.(error);
  const isBlocked = checking || checks.some((check) => check.state === 'error');
  const isIdle = end === undefined && busy === undefined;
  /** Whether the user closed the dialog during the call. A second `onClose` would close the next dialog. */
  const wasClosed = useRef(false);
  const isTaskTracked = useRef(false);
  const call = async (button: string, work: () => Promise<unknown>) => {
    wasClosed.current = false;
    setBusy(button);
    setError(undefined);
    setNotice(undefined);
    try {
      const result = await work();
      trackTask(result);
      if (result !== stayOpen && !wasClosed.current) props.onClose();
    } catch (failure) {
      if (wasClosed.current && !isTaskTracked.current) toastError(props.title, failure);
      const needsNotice = props.endedBy?.(failure) !== undefined || props.remedyFor?.(failure) !== undefined;
      override.noteFailure(failure);
      setError(failure);
      setNotice(needsNotice ? failure : state.reject(failure));
    }
    setBusy(undefined);
  };
  const submit = () => {
    if (!isIdle || !state.check()) return;
    if (isBlocked)
      document.getElementById(form)?.querySelector('.ry-checks')?.scrollIntoView({ block: 'nearest' });
    else void call(label, dryRun.isLoading ? submitAfterDryRun : onSubmit);
  };
  const submitAfterDryRun = async () =>
    (await dryRun.waitForSurprise()) || wasClosed.current ? stayOpen : onSubmit();
  const applyRemedy = ({ text, run, submits }: Remedy) => {
    if (submits && !state.check()) return;
    void call(submits ? label : text, async () => {
      await run();
      return submits ? onSubmit() : stayOpen;
    });
  };
  const remedy = error === undefined ? undefined : props.remedyFor?.(error);
  const mustStayOpen = Boolean(props.returnsSecret) && busy === label;
  const close = () => {
    wasClosed.current = true;
    isTaskTracked.current = task !== undefined;
    // Track the task so that a toast reports its result.
    if (busy !== undefined) trackTask(task);
    props.onClose();
  };
  return (
    <Dialog
      title={props.title}
      size={props.wide ? 'medium' : 'small'}
      danger={props.danger ?? false}
      isSubmitted={busy === label || end !== undefined}
      {...(mustStayOpen ? {} : { onClose: close })}
      // Focus the first field, or the Cancel button if there are no fields.
      focus={`[id="${form}"] ${fields}, [id="${cancel}"]`}
      buttons={
        <>
          <Button
            variant={props.danger ? 'danger' : 'primary'}
            onClick={submit}
            isLoading={busy === label}
            isDisabled={!isIdle}
            // The button stays operable, so that it can show what is missing.
            isAriaDisabled={!isReady || isBlocked}
            inoperableEvents={[]}
          >
            {label}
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
          <Button id={cancel} variant="link" isDisabled={mustStayOpen} onClick={close}>
            {t(end === undefined && running.length === 0 ? 'action.cancel' : 'action.close')}
          </Button>
          {'request' in props ? (
            <Button
              variant="link"
              className="ry-command-toggle"
              aria-expanded={showsCommand}
              onClick={() => setShowsCommand(!showsCommand)}
            >
              {t('form.commandToggle')}
            </Button>
          ) : null}
        </>
      }
    >
      {props.header}
      <Form
        id={form}
        onSubmit={(event) => {
          event.preventDefault();
          // React passes the event on to the form that opened this dialog.
          event.stopPropagation();
          submit();
        }}
      >
        <div aria-live="assertive" ref={noticeArea}>
          {notice === undefined ? null : <Failure error={notice} title={end ?? props.failed} />}
          {remedy ? (
            <Button variant="secondary" className="ry-remedy" onClick={() => applyRemedy(remedy)}>
              {remedy.text}
            </Button>
          ) : null}
        </div>
        <FormContext value={state.context}>
          {props.children}
          {/* After a failure, the notice or the override field has the reason. */}
          <Consequences
            reports={dryRun.reports}
            hidesRefusals={error !== undefined || props.risk !== undefined}
          />
          {confirmation.field}
          {override.field}
        </FormContext>
        {checking || dryRun.isLoading || allChecks.length > 0 ? (
          <Checks
            checks={allChecks}
            isChecking={checking || dryRun.isLoading}
            isBusy={!isIdle}
            onRemedy={applyRemedy}
          />
        ) : null}
        <RunningTasks tasks={running} />
        {/* Lets the Enter key submit the form. */}
        <input type="submit" hidden />
      </Form>
      {showsCommand && 'request' in props ? (
        <div ref={reveal}>
          {isReady && !isBlocked && requests.length > 0 ? (
            <CommandView requests={requests} />
          ) : (
            <p className="ry-command ry-subtle">{t('form.commandIncomplete')}</p>
          )}
        </div>
      ) : null}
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
