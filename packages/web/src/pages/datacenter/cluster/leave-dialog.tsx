import { clusterLeave } from '@ryokan/api/methods/cluster/cluster-config.ts';
import { queryClient } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { ChangeChecks } from './checks.tsx';

/** Dialog for leaving the cluster and running this node standalone. */
export function LeaveDialog(props: {
  title: string;
  /** Whether the cluster has already removed this node. */
  wasRemoved?: boolean;
  onClose: () => void;
}) {
  const { title, wasRemoved, onClose } = props;
  const t = useT();
  return (
    <FormDialog
      title={title}
      submit={title}
      onClose={onClose}
      request={requestOf(clusterLeave, {})}
      risk={t('form.overrideRisk.daemons')}
      awaitsTask
      refresh={() => queryClient.invalidateQueries()}
    >
      <p>{t('cluster.leaveAbout')}</p>
      {wasRemoved ? null : <ChangeChecks change="leave" />}
    </FormDialog>
  );
}
