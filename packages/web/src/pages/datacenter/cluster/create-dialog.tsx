import { checkValue } from '@ryokan/api/check-value.ts';
import { clusterStatus } from '@ryokan/api/methods/cluster/cluster.ts';
import { clusterCreate } from '@ryokan/api/methods/cluster/cluster-config.ts';
import { requestOf } from '../../../api/request.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { ChangeChecks } from './checks.tsx';

export function CreateClusterDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [{ name }, bind] = useFields({ name: '' });
  const problem =
    name === '' ? undefined : checkValue(clusterCreate.params.properties.clustername, name).error;
  return (
    <FormDialog
      title={t('cluster.create')}
      submit={t('word.create')}
      ready={name !== '' && problem === undefined}
      onClose={onClose}
      request={requestOf(clusterCreate, { clustername: name })}
      awaitsTask
      refresh={[clusterStatus]}
    >
      <p>{t('cluster.createAbout')}</p>
      <TextField
        {...bind('name', 'cluster-name')}
        name="clustername"
        label={t('cluster.name')}
        help={t('cluster.nameHelp')}
        problem={problem === undefined ? undefined : localized(problem)}
        required
        mono
      />
      <ChangeChecks change="create" />
    </FormDialog>
  );
}
