import { useT } from '../../../i18n/index.ts';
import { Sections } from '../../datacenter/section.tsx';
import type { NodeTabProps } from '../node-page.tsx';
import { Available } from './available.tsx';
import { History } from './history.tsx';
import './updates.css';

/** Tab for the available updates of a node and the history of its installations. */
export default function UpdatesPage({ node }: NodeTabProps) {
  const t = useT();
  return (
    <Sections
      label={t('tab.updates')}
      sections={[
        { key: 'available', title: t('updates.available'), content: <Available node={node} /> },
        { key: 'history', title: t('updates.history'), content: <History node={node} /> },
      ]}
    />
  );
}
