import { Button, Form } from '@patternfly/react-core';
import { type ReactNode, useCallback, useEffect, useMemo, useRef, useState } from 'react';
import { useSearchParams } from 'react-router';
import { useNextVmid, useNodeNames, useResources } from '../../api/hooks.ts';
import { isGuest } from '../../api/rows.ts';
import { type PlainKey, useT } from '../../i18n/index.ts';
import { FormContext, useFormState } from '../core/form-state.ts';
import { useDefaultPool } from '../pool-field.tsx';
import { vmidTaken } from '../problems.ts';
import { MissingPermissions } from './missing-permissions.tsx';
import { WizardFooter } from './wizard-footer.tsx';
import {
  type GuestDraft,
  type GuestModel,
  loadDraft,
  type NodeSize,
  type Problems,
  saveDraft,
  type WizardValue,
} from './wizard-state.ts';

export interface WizardStepDefinition<S extends string> {
  readonly key: S;
  readonly title: PlainKey;
  readonly content: ReactNode;
}

interface Props<D extends GuestDraft, S extends string> {
  readonly model: GuestModel<D, S>;
  readonly title: string;
  /** All steps except the final confirm step. */
  readonly steps: readonly WizardStepDefinition<S>[];
  readonly confirm: ReactNode;
  /** Summary of the guest as configured so far, shown next to each step. */
  readonly summary: ReactNode;
  /** Element that fills in defaults once the server data has loaded. */
  readonly defaults: ReactNode;
  /** Reads initial draft values from the URL's query string. */
  readonly fromAddress: (search: URLSearchParams) => Partial<D>;
  readonly links?: (draft: D) => ReactNode;
}

/**
 * Step-by-step wizard for creating a guest. The draft is saved in sessionStorage until the guest is created.
 */
export function WizardPage<D extends GuestDraft, S extends string>(props: Props<D, S>) {
  const { model, title, steps } = props;
  const t = useT();
  const [search] = useSearchParams();
  const [restored, setRestored] = useState(() => loadDraft(model) !== undefined);
  /** Whether the user has edited anything. A draft that contains only defaults is not saved. */
  const [typed, setTyped] = useState(restored);
  const [draft, setDraft] = useState<D>(() => ({
    ...(loadDraft(model) ?? model.empty),
    ...props.fromAddress(search),
  }));
  const [step, setStep] = useState<string>(steps[0]?.key ?? 'confirm');
  const [visitedSteps, setVisitedSteps] = useState<ReadonlySet<string>>(new Set());
  const [serverErrors, setServerErrors] = useState<Problems>({});
  const [creating, setCreating] = useState(false);
  const form = useFormState(true);
  const taken = useVmidTaken(draft.vmid.trim()) && !creating;
  const size = useNodeSize(draft.node);
  const change = useCallback((part: Partial<D> | ((draft: D) => Partial<D>)) => {
    setDraft((before) => ({ ...before, ...(typeof part === 'function' ? part(before) : part) }));
    setServerErrors({});
  }, []);
  const fill = useCallback(
    (part: { node?: string; vmid?: string; pool?: string }) => setDraft((before) => ({ ...before, ...part })),
    [],
  );
  useEffect(() => {
    document.title = `${title} – Ryokan`;
  }, [title]);
  useEffect(() => saveDraft(model.kind, typed ? model.kept(draft) : undefined), [model, draft, typed]);
  // These errors are shown immediately, even before the user leaves the step, because later input would not
  // resolve them.
  const immediateErrors = useMemo<Problems>(
    () => ({ ...(taken && draft.vmidChosen ? { vmid: vmidTaken(draft.vmid) } : {}), ...serverErrors }),
    [taken, draft.vmid, draft.vmidChosen, serverErrors],
  );
  const all = useMemo<Problems>(
    () => ({ ...model.problemsOf(draft, size), ...immediateErrors }),
    [model, draft, size, immediateErrors],
  );
  const shown = useMemo<Problems>(() => {
    const isShown = (key: string) => key in immediateErrors || visitedSteps.has(model.stepOf(key));
    return Object.fromEntries(Object.entries(all).filter(([key]) => isShown(key)));
  }, [all, visitedSteps, model, immediateErrors]);
  const state = useMemo<WizardValue<D>>(
    () => ({ draft, change, problems: shown, creating }),
    [draft, change, shown, creating],
  );
  const leave = (stepKey: string) => setVisitedSteps((before) => new Set([...before, stepKey]));
  const go = (next: string) => {
    leave(step);
    setStep(next);
  };
  const reset = () => {
    setDraft({ ...model.empty, node: draft.node });
    setVisitedSteps(new Set());
    setRestored(false);
    setTyped(false);
    setStep(steps[0]?.key ?? 'confirm');
  };
  const current = steps.find((candidate) => candidate.key === step);
  const heading = t(current?.title ?? 'wizard.confirm');
  return (
    <model.context.Provider value={state}>
      <GuestDefaults draft={draft} creating={creating} fill={fill} />
      {props.defaults}
      <div className="ry-page">
        <header className="ry-page-header">
          <div className="ry-page-title">
            <h1>{title}</h1>
          </div>
          <div className="ry-page-actions">
            {restored ? (
              <>
                <span className="ry-subtle">{t('wizard.restored')}</span>
                <Button variant="link" isInline onClick={reset}>
                  {t('wizard.startOver')}
                </Button>
              </>
            ) : null}
            {props.links?.(draft)}
          </div>
        </header>
        <div className="ry-wizard">
          <Steps
            steps={[...steps, { key: 'confirm', title: 'wizard.confirm' }]}
            step={step}
            isWrong={(key) => Object.keys(shown).some((problemKey) => model.stepOf(problemKey) === key)}
            onGo={go}
          />
          <StepForm key={step} title={heading} focused={visitedSteps.size > 0} onTyped={() => setTyped(true)}>
            {current === steps[0] ? (
              <MissingPermissions
                kind={model.kind}
                node={draft.node}
                vmid={draft.vmid.trim()}
                pool={draft.pool}
              />
            ) : null}
            <FormContext value={form.context}>{current ? current.content : props.confirm}</FormContext>
          </StepForm>
          {current ? (
            <aside className="ry-wizard-summary" aria-label={t('tab.summary')}>
              <h2>{t('tab.summary')}</h2>
              {props.summary}
            </aside>
          ) : null}
          <WizardFooter
            model={model}
            steps={steps.map((entry) => entry.key)}
            step={step}
            onGo={go}
            problems={all}
            checkFields={form.check}
            onLeave={leave}
            onRefused={setServerErrors}
            onCreating={setCreating}
          />
        </div>
      </div>
    </model.context.Provider>
  );
}

function Steps(props: {
  steps: readonly { readonly key: string; readonly title: PlainKey }[];
  step: string;
  isWrong: (step: string) => boolean;
  onGo: (step: string) => void;
}) {
  const t = useT();
  return (
    <nav aria-label={t('wizard.steps')} className="ry-wizard-nav">
      <ol className="ry-wizard-steps">
        {props.steps.map(({ key, title }) => (
          <li key={key}>
            <button
              type="button"
              className={props.isWrong(key) ? 'ry-wizard-wrong' : undefined}
              aria-current={key === props.step ? 'step' : undefined}
              onClick={() => props.onGo(key)}
            >
              {t(title)}
            </button>
          </li>
        ))}
      </ol>
    </nav>
  );
}

function useVmidTaken(vmid: string): boolean {
  const { rows } = useResources();
  return rows.some((row) => isGuest(row) && String(row.vmid) === vmid);
}

function useNodeSize(name: string): NodeSize {
  const { rows } = useResources();
  const node = rows.find((row) => row.type === 'node' && row.node === name);
  const { maxcpu, maxmem } = node ?? {};
  return useMemo(() => ({ cpus: maxcpu, memory: maxmem }), [maxcpu, maxmem]);
}

/**
 * Form for one step. `focused` is true when the user arrives from another step, in which case the form takes
 * the keyboard focus.
 */
function StepForm(props: {
  title: string;
  focused: boolean;
  /** Called whenever a field changes. */
  onTyped: () => void;
  children: ReactNode;
}) {
  const box = useRef<HTMLDivElement>(null);
  const { focused } = props;
  useEffect(() => {
    if (focused) box.current?.focus();
  }, [focused]);
  return (
    <div ref={box} className="ry-wizard-content" tabIndex={-1}>
      <Form className="ry-wizard-form" onChange={props.onTyped} onSubmit={(event) => event.preventDefault()}>
        <h2>{props.title}</h2>
        {props.children}
      </Form>
    </div>
  );
}

/**
 * Fills in the first node, a pool if required, and a free VMID. If another guest takes the suggested VMID, a new VMID is
 * suggested. A VMID that the user entered is never replaced.
 */
function GuestDefaults(props: {
  draft: GuestDraft;
  creating: boolean;
  fill: (part: { node?: string; vmid?: string; pool?: string }) => void;
}) {
  const { draft, creating, fill } = props;
  const node = useNodeNames()[0];
  const nextid = useNextVmid(creating);
  const pool = useDefaultPool(draft.vmid.trim());
  const isVmidAutomatic = !draft.vmidChosen;
  useEffect(() => {
    if (draft.node === '' && node) fill({ node });
  }, [draft.node, node, fill]);
  useEffect(() => {
    if (draft.pool === '' && pool) fill({ pool });
  }, [draft.pool, pool, fill]);
  useEffect(() => {
    if (isVmidAutomatic && nextid && draft.vmid !== String(nextid)) fill({ vmid: String(nextid) });
  }, [isVmidAutomatic, nextid, draft.vmid, fill]);
  return null;
}
