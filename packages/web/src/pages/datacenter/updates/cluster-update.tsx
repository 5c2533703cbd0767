import { clusterUpdateStatus } from '@ryokan/api/methods/cluster/cluster-update.ts';
import { useNodeNames } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useT } from '../../../i18n/index.ts';
import '../../node/updates/updates.css';
import { PlanPanel } from './plan-panel.tsx';
import { isUnfinished, RunPanel } from './run-panel.tsx';

/** Page that plans a cluster update and shows its progress. */
export default function ClusterUpdate() {
  const t = useT();
  const can = useCan();
  const mayUpdate = ['Sys.Modify', 'Sys.PowerMgmt', 'VM.Migrate'].every((privilege) => can('/', privilege));
  const isAlone = useNodeNames().length < 2;
  return (
    <Loaded answer={useCall(clusterUpdateStatus, {}, { everyMs: 3000 })}>
      {(status) => {
        if (isAlone && !isUnfinished(status))
          return <Empty title={t('updates.alone')}>{t('updates.aloneBody')}</Empty>;
        if (!mayUpdate && status.state === 'none')
          return <Empty title={t('updates.noRun')}>{t('updates.noRunBody')}</Empty>;
        return (
          <div className="ry-updates-page ry-updates-stack">
            {mayUpdate && !isUnfinished(status) ? <PlanPanel /> : null}
            <RunPanel status={status} mayUpdate={mayUpdate} />
          </div>
        );
      }}
    </Loaded>
  );
}
