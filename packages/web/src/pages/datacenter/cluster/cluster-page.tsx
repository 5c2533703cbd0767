import { clusterMembershipState } from '@ryokan/api/methods/cluster/cluster-config.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RootButton, useIsRoot } from '../../../components/root-button.tsx';
import { useT } from '../../../i18n/index.ts';
import './cluster.css';
import { CreateClusterDialog } from './create-dialog.tsx';
import { JoinClusterDialog } from './join-dialog.tsx';
import { LeaveDialog } from './leave-dialog.tsx';
import { Members } from './members.tsx';
import { RootOnly, rootOnlyId } from './root-only.tsx';
import { everyMs, useCluster } from './use-cluster.ts';

/** Shows this node's cluster, or offers to create or join one. */
export default function ClusterPage() {
  const standing = useCall(clusterMembershipState, {}, { everyMs });
  return (
    <Loaded answer={useCluster()}>
      {({ cluster, nodes }) =>
        standing.data?.state === 'removed' ? (
          <FormerMember cluster={standing.data.cluster ?? ''} />
        ) : cluster ? (
          <Members cluster={cluster} nodes={nodes} standing={standing.data} />
        ) : (
          <NoCluster />
        )
      }
    </Loaded>
  );
}

/** Shown after this node has been removed from its cluster. Offers to run standalone or to rejoin. */
function FormerMember({ cluster }: { cluster: string }) {
  const t = useT();
  const isRoot = useIsRoot();
  const [open, setOpen] = useState<'leave' | 'join'>();
  const close = () => setOpen(undefined);
  return (
    <>
      <Empty
        title={t('cluster.wasRemoved', { cluster })}
        action={
          <>
            <RootButton aria-describedby={isRoot ? undefined : rootOnlyId} onClick={() => setOpen('join')}>
              {t('cluster.join')}
            </RootButton>
            <RootButton
              aria-describedby={isRoot ? undefined : rootOnlyId}
              variant="secondary"
              onClick={() => setOpen('leave')}
            >
              {t('cluster.runAlone')}
            </RootButton>
            {isRoot ? null : (
              <RootOnly
                commands={[
                  [t('cluster.join'), 'pvecm add ADDRESS --fingerprint FINGERPRINT --join-token'],
                  [t('cluster.runAlone'), 'pvecm leave'],
                ]}
              />
            )}
          </>
        }
      >
        {t('cluster.wasRemovedAbout')}
      </Empty>
      {open === 'leave' ? <LeaveDialog wasRemoved title={t('cluster.runAlone')} onClose={close} /> : null}
      {open === 'join' ? <JoinClusterDialog onClose={close} /> : null}
    </>
  );
}

function NoCluster() {
  const t = useT();
  const isRoot = useIsRoot();
  const [open, setOpen] = useState<'create' | 'join'>();
  const close = () => setOpen(undefined);
  return (
    <>
      <Empty
        title={t('cluster.none')}
        action={
          <>
            <RootButton aria-describedby={isRoot ? undefined : rootOnlyId} onClick={() => setOpen('create')}>
              {t('cluster.create')}
            </RootButton>
            <RootButton
              aria-describedby={isRoot ? undefined : rootOnlyId}
              variant="secondary"
              onClick={() => setOpen('join')}
            >
              {t('cluster.join')}
            </RootButton>
            {isRoot ? null : (
              <RootOnly
                commands={[
                  [t('cluster.create'), 'pvecm create NAME'],
                  [t('cluster.join'), 'pvecm add ADDRESS --fingerprint FINGERPRINT --join-token'],
                ]}
                note={t('cluster.tokenHelp')}
              />
            )}
          </>
        }
      >
        {t('cluster.purpose')}
      </Empty>
      {open === 'create' ? <CreateClusterDialog onClose={close} /> : null}
      {open === 'join' ? <JoinClusterDialog onClose={close} /> : null}
    </>
  );
}
