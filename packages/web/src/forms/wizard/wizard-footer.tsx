import { Button } from '@patternfly/react-core';
import { ApiError } from '@ryokan/api/client.ts';
import { useContext, useEffect, useRef, useState } from 'react';
import { useNavigate } from 'react-router';
import { useTasks } from '../../api/hooks.ts';
import { trackTask, waitForTaskSuccess } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { RunningTasks } from '../../components/feedback/running-tasks.tsx';
import { toastError } from '../../components/feedback/toasts.tsx';
import { useTaskLink } from '../../frame/task-link.ts';
import { useT } from '../../i18n/index.ts';
import { useLeave } from '../../util/use-leave.ts';
import { type GuestDraft, type GuestModel, type Problems, saveDraft } from './wizard-state.ts';

interface Props<D extends GuestDraft, S extends string> {
  readonly model: GuestModel<D, S>;
  readonly steps: readonly S[];
  /** The current step, which is one of `steps` or `confirm`. */
  readonly step: string;
  readonly onGo: (step: string) => void;
  readonly problems: Problems;
  /** Returns whether the fields of the step are valid. The draft lacks input such as text in a number field. */
  readonly checkFields: () => boolean;
  readonly onLeave: (step: S) => void;
  readonly onRefused: (errors: Problems) => void;
  readonly onCreating: (creating: boolean) => void;
}

const failedTitles = { qemu: 'wizard.failed', lxc: 'newct.failed' } as const;

type Creation =
  | { readonly phase: 'idle' }
  | { readonly phase: 'busy'; readonly upid?: string }
  | { readonly phase: 'failed'; readonly error: unknown; readonly upid?: string };

/**
 * The Back, Next and Create buttons. If the current step has an error, Next shows the error instead of
 * advancing.
 */
export function WizardFooter<D extends GuestDraft, S extends string>(props: Props<D, S>) {
  const { model, steps, step, problems, onLeave, onGo } = props;
  const t = useT();
  const navigate = useNavigate();
  const leave = useLeave();
  const { draft } = useContext(model.context);
  const [creation, setCreation] = useState<Creation>({ phase: 'idle' });
  const busy = creation.phase === 'busy';
  const isOpen = useRef(false);
  useEffect(() => {
    isOpen.current = true;
    return () => {
      isOpen.current = false;
    };
  }, []);
  const create = async () => {
    if (!props.checkFields()) return focusProblem();
    const first = Object.keys(problems)[0];
    if (first !== undefined) {
      for (const stepKey of steps) onLeave(stepKey);
      onGo(model.stepOf(first));
      return focusProblem();
    }
    setCreation({ phase: 'busy' });
    props.onCreating(true);
    let upid: string | undefined;
    try {
      const { verb, path } = model.method;
      upid = (await api.request<string>(verb, path, model.createParams(draft))).data;
      setCreation({ phase: 'busy', upid });
      await waitForTaskSuccess(upid);
      saveDraft(model.kind, undefined);
      const page = `/${model.kind}/${draft.vmid.trim()}/${draft.start ? 'console' : 'summary'}`;
      if (isOpen.current) navigate(page);
      else trackTask(upid, page);
    } catch (error) {
      if (!isOpen.current) return toastError(t(failedTitles[model.kind]), error);
      setCreation({ phase: 'failed', error, ...(upid === undefined ? {} : { upid }) });
      props.onCreating(false);
      if (error instanceof ApiError && Object.keys(error.errors).length > 0) {
        props.onRefused(error.texts);
        onGo(model.stepOf(Object.keys(error.errors)[0] as string));
      }
    }
  };
  const index = (steps as readonly string[]).indexOf(step);
  const next = () => {
    if (!props.checkFields()) return focusProblem();
    const currentStep = steps[index];
    if (currentStep !== undefined) onLeave(currentStep);
    if (Object.keys(problems).some((key) => model.stepOf(key) === step)) focusProblem();
    else onGo(steps[index + 1] ?? 'confirm');
  };
  return (
    <footer className="ry-wizard-footer">
      <Result creation={creation} kind={model.kind} />
      <div className="ry-wizard-buttons">
        <Button
          variant="secondary"
          onClick={() => onGo(steps[(index < 0 ? steps.length : index) - 1] ?? step)}
          isDisabled={index === 0 || busy}
        >
          {t('word.back')}
        </Button>
        {step === 'confirm' ? (
          <Button onClick={() => void create()} isLoading={busy} isDisabled={busy}>
            {t('word.create')}
          </Button>
        ) : (
          <>
            <Button onClick={next} isDisabled={busy}>
              {t('word.next')}
            </Button>
            {/* The create-with-defaults button is hidden on the first step. The user must still choose the OS or template on the second step, which is the only choice without a default. */}
            {index > 0 ? (
              <Button variant="secondary" onClick={() => void create()} isDisabled={busy}>
                {t('wizard.createWithDefaults')}
              </Button>
            ) : null}
          </>
        )}
        <Button variant="link" onClick={leave}>
          {t(busy ? 'action.close' : 'action.cancel')}
        </Button>
      </div>
    </footer>
  );
}

/** Focuses the first invalid field after the next render, because it may be scrolled out of view. */
function focusProblem(): void {
  setTimeout(() => document.querySelector<HTMLElement>('.ry-wizard-form [aria-invalid="true"]')?.focus());
}

/** Shows the progress of the create task, or the error if it failed. */
function Result({ creation, kind }: { creation: Creation; kind: 'qemu' | 'lxc' }) {
  const t = useT();
  const tasks = useTasks();
  const link = useTaskLink();
  const running = tasks.find((task) => creation.phase === 'busy' && task.upid === creation.upid);
  const upid = creation.phase === 'failed' ? creation.upid : undefined;
  return (
    <div aria-live="assertive" className="ry-wizard-result">
      {creation.phase === 'failed' ? (
        <ErrorNotice title={t(failedTitles[kind])} error={creation.error} />
      ) : null}
      {upid === undefined ? null : (
        <Button variant="link" isInline onClick={() => link.open(upid)}>
          {t('task.openLog')}
        </Button>
      )}
      {creation.phase !== 'busy' ? null : running ? (
        <RunningTasks tasks={[running]} />
      ) : (
        t(kind === 'qemu' ? 'wizard.busy' : 'newct.busy')
      )}
    </div>
  );
}
