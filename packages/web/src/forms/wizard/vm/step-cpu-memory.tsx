import { useT } from '../../../i18n/index.ts';
import { bindingsOf } from '../../core/use-fields.ts';
import { CpuModelField } from '../../cpu-model-field.tsx';
import { CheckField, NumberField } from '../../fields.tsx';
import { MemoryField } from '../memory-field.tsx';
import { problemText } from '../wizard-state.ts';
import { useWizard } from './vm-model.ts';

export function CpuStep() {
  const t = useT();
  const { draft, change, problems } = useWizard();
  const total = Number(draft.sockets) * Number(draft.cores);
  const bind = bindingsOf(draft, change);
  return (
    <>
      <div className="ry-form-grid">
        <NumberField
          {...bind('sockets')}
          label={t('hardware.sockets')}
          min={1}
          problem={problemText(problems, 'sockets')}
        />
        <NumberField
          {...bind('cores')}
          label={t('hardware.cores')}
          min={1}
          problem={problemText(problems, 'cores')}
        />
      </div>
      <p role="status">{t('wizard.cpuTotal', { count: Number.isFinite(total) ? total : 0 })}</p>
      <CpuModelField node={draft.node} {...bind('cpu')} problem={problemText(problems, 'cpu')} />
    </>
  );
}

export function MemoryStep() {
  const t = useT();
  const wizard = useWizard();
  const { draft, change, problems } = wizard;
  const bind = bindingsOf(draft, change);
  return (
    <>
      <MemoryField wizard={wizard} />
      <CheckField
        {...bind('ballooning')}
        label={t('hardware.ballooning')}
        help={t('hardware.ballooningHelp')}
      />
      {draft.ballooning ? (
        <NumberField
          {...bind('balloon')}
          label={t('hardware.minMemory')}
          unit="MiB"
          min={16}
          placeholder={draft.memory}
          problem={problemText(problems, 'balloon')}
        />
      ) : null}
    </>
  );
}
