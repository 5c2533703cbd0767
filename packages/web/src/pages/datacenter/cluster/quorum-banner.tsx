import { lazy, Suspense } from 'react';
import { useCluster } from './use-cluster.ts';

const QuorumNotice = lazy(() => import('./quorum-notice.tsx'));

/** Shown on every page while the cluster has no quorum. The notice and its strings are loaded on demand. */
export function QuorumBanner() {
  const { data } = useCluster();
  if (data?.cluster?.quorate !== 0) return null;
  const missing = data.nodes.filter(({ online }) => online !== 1).map(({ name }) => name);
  return (
    <Suspense fallback={null}>
      <QuorumNotice missing={missing} />
    </Suspense>
  );
}
