import { useNodeNames } from '../../api/hooks.ts';
import { useCan } from '../../api/privileges.ts';
import { UnlessOffline } from '../../components/feedback/unless-offline.tsx';
import { useT } from '../../i18n/index.ts';
import NodeNetwork from '../node/network/network.tsx';
import { Sections } from './section.tsx';

/** The bridges and interfaces of each node, which users expect next to the other networks. */
export default function NodeNetworks() {
  const t = useT();
  const can = useCan();
  const nodes = useNodeNames().filter((node) => can(`/nodes/${node}`, 'Sys.Audit'));
  const sections = nodes.map((node) => ({
    key: node,
    title: node,
    content: (
      <UnlessOffline key={node} node={node}>
        <NodeNetwork node={node} />
      </UnlessOffline>
    ),
  }));
  return nodes.length > 0 ? <Sections label={t('column.node')} sections={sections} /> : null;
}
