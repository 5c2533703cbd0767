import { useEffect } from 'react';
import { Link } from 'react-router';
import { useT } from '../../i18n/index.ts';
import { useIoThreadDefault } from '../io-thread-default.ts';
import { useFirstBridge } from './bridge-default.ts';
import { useFirstStorage } from './storage-field.tsx';
import type { Draft, StepKey } from './vm/draft.ts';
import { ConfirmStep, VmFacts } from './vm/step-confirm.tsx';
import { CpuStep, MemoryStep } from './vm/step-cpu-memory.tsx';
import { DisksStep } from './vm/step-disks.tsx';
import { GeneralStep } from './vm/step-general.tsx';
import { NetworkStep } from './vm/step-network.tsx';
import { OsStep, useDetectedSystem, useNewestIso } from './vm/step-os.tsx';
import { SystemStep } from './vm/step-system.tsx';
import { useWizard, vmModel } from './vm/vm-model.ts';
import { WizardPage, type WizardStepDefinition } from './wizard-page.tsx';

const steps: readonly WizardStepDefinition<StepKey>[] = [
  { key: 'general', title: 'word.general', content: <GeneralStep /> },
  { key: 'os', title: 'wizard.os', content: <OsStep /> },
  { key: 'system', title: 'wizard.system', content: <SystemStep /> },
  { key: 'disks', title: 'word.disks', content: <DisksStep /> },
  { key: 'cpu', title: 'column.cpu', content: <CpuStep /> },
  { key: 'memory', title: 'column.memory', content: <MemoryStep /> },
  { key: 'network', title: 'word.network', content: <NetworkStep /> },
];

export default function CreateVmPage() {
  const t = useT();
  return (
    <WizardPage
      model={vmModel}
      title={t('create.vm')}
      steps={steps}
      confirm={<ConfirmStep />}
      summary={<VmFacts />}
      defaults={<Defaults />}
      fromAddress={draftFromQuery}
      links={({ node }) => (
        <Link to={`/create/import${node ? `?node=${node}` : ''}`}>{t('import.instead')}</Link>
      )}
    />
  );
}

/** Reads the initial node and ISO image from a query string such as `?node=pve1`. */
function draftFromQuery(search: URLSearchParams): Partial<Draft> {
  const [node, iso] = [search.get('node'), search.get('iso')];
  return { ...(node ? { node } : {}), ...(iso ? { media: 'iso', iso } : {}) };
}

/** Fills in the default bridge, storage, ISO image and I/O thread setting once the available choices have loaded. */
function Defaults() {
  useFirstBridge(useWizard());
  useFirstStorage();
  useNewestIso();
  useDetectedSystem();
  const { draft, change } = useWizard();
  const ioThreadDefault = useIoThreadDefault(draft.node);
  const isOutdated = draft.ioThreadDefault !== ioThreadDefault;
  useEffect(() => {
    if (isOutdated) change({ ioThreadDefault });
  }, [isOutdated, ioThreadDefault, change]);
  return null;
}
