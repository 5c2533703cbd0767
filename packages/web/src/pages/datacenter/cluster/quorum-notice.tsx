import { clusterMembershipState } from '@ryokan/api/methods/cluster/cluster-config.ts';
import { useCall } from '../../../api/query.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import './cluster.css';

/** Explains what still works without quorum and how to restore it. */
export default function QuorumNotice({ missing }: { missing: readonly string[] }) {
  const t = useT();
  const standing = useCall(clusterMembershipState, {}).data;
  if (standing?.state === 'removed')
    return (
      <div className="ry-quorum" role="status">
        <Alert
          isInline
          variant="warning"
          title={t('cluster.wasRemoved', { cluster: standing.cluster ?? '' })}
        >
          {t('cluster.wasRemovedAbout')}
        </Alert>
      </div>
    );
  const todo =
    missing.length > 0 ? t('cluster.startNodes', { nodes: missing.join(', ') }) : t('cluster.checkNetwork');
  return (
    <div className="ry-quorum" role="status">
      <Alert isInline variant="danger" title={t('cluster.noQuorum')}>
        {t('cluster.stillWorks', { todo })}
      </Alert>
    </div>
  );
}
