import { Button } from '@patternfly/react-core';
import { lazy, Suspense, useEffect, useState } from 'react';
import { useUnseen } from '../../../api/visibility.ts';
import { useTargetStorages, useVolumes, volumeName } from '../../../api/volumes.ts';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { SelectField } from '../../fields.tsx';
import { useVolumeOfNode } from '../node-choices.ts';
import { problemText } from '../wizard-state.ts';
import { useContainer } from './container-model.ts';
import { LoginFields } from './login-fields.tsx';

const TemplateDialog = lazy(() => import('../../templates/template-dialog.tsx'));

/** Preselects the template if the node has exactly one. Clears a template that the node lacks. */
export function useOnlyTemplate(): void {
  const { draft, change } = useContainer();
  const { volumes, loaded } = useVolumes(draft.node, 'vztmpl');
  useVolumeOfNode(draft.node, 'vztmpl', draft.template, () => change({ template: '' }));
  const only = loaded && volumes.length === 1 ? volumes[0]?.volid : undefined;
  useEffect(() => {
    if (draft.template === '' && only !== undefined) change({ template: only });
  }, [draft.template, only, change]);
}

export function TemplateStep() {
  const t = useT();
  const unseenFiles = useUnseen('files');
  const format = useFormat();
  const { draft, change, problems } = useContainer();
  const { volumes, loaded, refetch } = useVolumes(draft.node, 'vztmpl');
  const { storages } = useTargetStorages(draft.node, 'vztmpl');
  const [adding, setAdding] = useState(false);
  const sorted = [...volumes].sort((a, b) => (a.volid < b.volid ? -1 : 1));
  const known = sorted.some((volume) => volume.volid === draft.template);
  const problem = problemText(problems, 'ostemplate');
  const noTemplatesHint =
    loaded && sorted.length === 0 ? (unseenFiles?.text ?? t('newct.noTemplate')) : undefined;
  const isTemplateMissing = loaded && draft.template !== '' && !known;
  return (
    <>
      <SelectField
        id="ostemplate"
        label={t('newct.template')}
        required
        value={known ? draft.template : ''}
        onChange={(template) => change({ template })}
        help={noTemplatesHint ?? t('newct.templateHelp')}
        problem={
          isTemplateMissing
            ? t('newct.templateGone', { template: volumeName(draft.template) })
            : problem && (noTemplatesHint ?? problem)
        }
        choices={[
          { value: '', label: t(loaded ? 'newct.chooseTemplate' : 'page.loading'), disabled: true },
          ...sorted.map((volume) => ({
            value: volume.volid,
            label: `${volumeName(volume.volid)} (${volume.volid.split(':')[0]}, ${format.bytes(volume.size ?? 0)})`,
          })),
        ]}
      />
      {storages.length > 0 ? (
        <div>
          <Button variant="secondary" onClick={() => setAdding(true)}>
            {t('templates.add')}
          </Button>
        </div>
      ) : null}
      <LoginFields />
      <Suspense fallback={null}>
        {adding ? (
          <TemplateDialog
            node={draft.node}
            storages={storages.map((entry) => entry.storage)}
            onClose={() => setAdding(false)}
            onDone={(template) => {
              refetch();
              change({ template });
            }}
          />
        ) : null}
      </Suspense>
    </>
  );
}
