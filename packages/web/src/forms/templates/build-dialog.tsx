import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { templateBuild } from '@ryokan/api/methods/storage/templates.ts';
import { invalidate } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { api } from '../../api/session.ts';
import { useT } from '../../i18n/index.ts';
import { schemaProblem } from '../core/rules.ts';
import { useChoice } from '../core/shown-state.ts';
import { useFields } from '../core/use-fields.ts';
import { SelectField, TextField } from '../fields.tsx';
import { useStorageChecks } from '../file-checks.ts';
import { FormDialog } from '../form-dialog.tsx';
import type { TemplateDialogProps } from './catalogue-dialog.tsx';

type Distribution = 'debian' | 'ubuntu';

const examples: Readonly<Record<Distribution, string>> = { debian: 'trixie', ubuntu: 'noble' };

/** Builds a template from Debian or Ubuntu packages, which works without a catalog. */
export default function BuildDialog({ node, storages, header, onClose, onDone }: TemplateDialogProps) {
  const t = useT();
  const [{ distribution, suite }, bind] = useFields({ distribution: 'debian' as Distribution, suite: '' });
  const [storage, setStorage] = useChoice(storages);
  const buildTemplate = async (send: () => Promise<unknown>) => {
    await send();
    const volumes = await api.call(volumeList, { node, storage, content: 'vztmpl' });
    await invalidate(volumeList);
    const newest = [...volumes].sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0))[0];
    if (newest) onDone?.(newest.volid);
  };
  return (
    <FormDialog
      wide
      title={t('templates.add')}
      submit={t('templates.build')}
      failed={t('templates.buildFailed')}
      ready={storage !== ''}
      checks={useStorageChecks(node, storage)}
      header={header}
      request={requestOf(templateBuild, { node, storage, distribution, suite: suite.trim() || undefined })}
      awaitsTask
      onClose={onClose}
      onSubmit={buildTemplate}
    >
      <p>{t('templates.buildHelp')}</p>
      <div className="ry-form-grid">
        <SelectField
          {...bind('distribution', 'build-distribution')}
          label={t('container.distribution')}
          choices={{ debian: 'Debian', ubuntu: 'Ubuntu' }}
        />
        <TextField
          {...bind('suite', 'build-suite')}
          label={t('templates.release')}
          placeholder={examples[distribution]}
          check={(text) =>
            schemaProblem(templateBuild.params.properties.suite, text) &&
            t('check.release', { example: examples[distribution] })
          }
        />
        {storages.length > 1 ? (
          <SelectField
            id="build-storage"
            label={t('column.storage')}
            value={storage}
            onChange={setStorage}
            choices={storages}
          />
        ) : null}
      </div>
    </FormDialog>
  );
}
