import { useEffect } from 'react';
import { useT } from '../../i18n/index.ts';
import { useFirstBridge } from './bridge-default.ts';
import { containerModel, useContainer } from './container/container-model.ts';
import type { ContainerDraft, ContainerStep } from './container/draft.ts';
import { ConfirmStep, ContainerFacts } from './container/step-confirm.tsx';
import { DisksStep } from './container/step-disks.tsx';
import { GeneralStep } from './container/step-general.tsx';
import { NetworkStep } from './container/step-network.tsx';
import { CpuStep, DnsStep, MemoryStep } from './container/step-resources.tsx';
import { TemplateStep, useOnlyTemplate } from './container/step-template.tsx';
import { useStoragesOfNode } from './node-choices.ts';
import { useWizardStorages } from './storage-field.tsx';
import { WizardPage, type WizardStepDefinition } from './wizard-page.tsx';

const steps: readonly WizardStepDefinition<ContainerStep>[] = [
  { key: 'general', title: 'word.general', content: <GeneralStep /> },
  { key: 'template', title: 'newct.template', content: <TemplateStep /> },
  { key: 'disks', title: 'word.disks', content: <DisksStep /> },
  { key: 'cpu', title: 'column.cpu', content: <CpuStep /> },
  { key: 'memory', title: 'column.memory', content: <MemoryStep /> },
  { key: 'network', title: 'word.network', content: <NetworkStep /> },
  { key: 'dns', title: 'newct.dns', content: <DnsStep /> },
];

export default function CreateContainerPage() {
  const t = useT();
  return (
    <WizardPage
      model={containerModel}
      title={t('create.container')}
      steps={steps}
      confirm={<ConfirmStep />}
      summary={<ContainerFacts />}
      defaults={<Defaults />}
      fromAddress={draftFromQuery}
    />
  );
}

/** Reads initial values from a query string such as `?node=pve1&template=local:vztmpl/debian.tar.zst`. */
function draftFromQuery(search: URLSearchParams): Partial<ContainerDraft> {
  const node = search.get('node');
  const template = search.get('template');
  return { ...(node ? { node } : {}), ...(template ? { template } : {}) };
}

/** Fills in the default bridge, storage and template once the available choices have loaded. */
function Defaults() {
  const wizard = useContainer();
  const { draft, change } = wizard;
  useFirstBridge(wizard);
  useOnlyTemplate();
  const { storages } = useWizardStorages(draft.node, 'rootdir');
  const first = storages[0]?.storage;
  const { rootfs } = draft;
  useStoragesOfNode(draft.node, 'rootdir', (ifOffered) =>
    change((now) => ({
      rootfs: { ...now.rootfs, storage: ifOffered(now.rootfs.storage) },
      mounts: now.mounts.map((mount) => ({ ...mount, storage: ifOffered(mount.storage) || (first ?? '') })),
    })),
  );
  useEffect(() => {
    if (rootfs.storage === '' && first !== undefined) change({ rootfs: { ...rootfs, storage: first } });
  }, [rootfs, first, change]);
  return null;
}
