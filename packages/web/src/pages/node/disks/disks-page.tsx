import { useT } from '../../../i18n/index.ts';
import { Sections } from '../../datacenter/section.tsx';
import Multipath from '../../san/multipath.tsx';
import type { NodeTabProps } from '../node-page.tsx';
import NodeDisks from './disks.tsx';
import { Pools } from './pools.tsx';

/** Tab for the disks of a node and the pools created on them. */
export default function DisksPage({ node }: NodeTabProps) {
  const t = useT();
  return (
    <Sections
      label={t('tab.disks')}
      sections={[
        { key: 'disks', title: t('tab.disks'), content: <NodeDisks node={node} /> },
        { key: 'pools', title: t('disks.pools'), content: <Pools node={node} /> },
        { key: 'multipath', title: t('san.multipath'), content: <Multipath key={node} node={node} /> },
      ]}
    />
  );
}
