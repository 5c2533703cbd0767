import { clusterResources, clusterStatus } from '@ryokan/api/methods/cluster/cluster.ts';
import { clusterNodes, clusterRemoveNode } from '@ryokan/api/methods/cluster/cluster-config.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { ChangeChecks } from './checks.tsx';

/** Dialog for removing an offline node. The user must type the node's name to confirm. */
export function RemoveNodeDialog({ node, onClose }: { node: string; onClose: () => void }) {
  const t = useT();
  return (
    <ConfirmDialog
      title={t('access.removeTitle', { name: node })}
      confirm={t('cluster.removeNode')}
      confirmation={{ label: t('cluster.typeName', { node }), accepted: [node] }}
      onClose={onClose}
      request={requestOf(clusterRemoveNode, { node })}
      risk={t('form.overrideRisk.daemons')}
      refresh={[clusterStatus, clusterNodes, clusterResources]}
    >
      <Alert isInline variant="warning" title={t('cluster.removeWarning')}>
        {t('cluster.removeAbout')}
      </Alert>
      <ChangeChecks change="remove" node={node} />
    </ConfirmDialog>
  );
}
