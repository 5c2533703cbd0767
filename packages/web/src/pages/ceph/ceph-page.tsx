import { cephSummary } from '@ryokan/api/methods/ceph/summary.ts';
import { useOnlineNodeNames } from '../../api/hooks.ts';
import { useCan } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { useT } from '../../i18n/index.ts';
import { Sections } from '../datacenter/section.tsx';
import './ceph.css';
import { Daemons } from './daemons/daemons.tsx';
import { Osds } from './osds/osds.tsx';
import { Overview } from './overview.tsx';
import { Polled } from './polled.tsx';
import { FileSystems } from './pools/file-systems.tsx';
import { Pools } from './pools/pools.tsx';
import { Configuration, CrushMap } from './settings/configuration.tsx';
import { Flags } from './settings/flags.tsx';
import { Log } from './settings/log.tsx';
import { Welcome } from './setup/welcome.tsx';
import { CephContext, chooseApiNode, useRefreshAfterTasks } from './use-ceph.ts';

/** The Ceph page of the datacenter, or of `node`. */
export default function CephPage({ node }: { node?: string }) {
  const can = useCan();
  const onlineNodes = useOnlineNodeNames();
  useRefreshAfterTasks();
  return (
    <Polled answer={useCall(cephSummary, {}, { everyMs: 5000 })}>
      {(summary) => (
        <CephContext
          value={{
            summary,
            apiNode: chooseApiNode(summary, onlineNodes),
            onlyNode: node,
            onlineNodes,
            mayModify: can('/', 'Sys.Modify'),
          }}
        >
          {summary.state === 'running' || summary.state === 'unreachable' ? <CephSections /> : <Welcome />}
        </CephContext>
      )}
    </Polled>
  );
}

function CephSections() {
  const t = useT();
  return (
    <Sections
      label="Ceph"
      sections={[
        { key: 'status', title: t('column.status'), content: <Overview /> },
        { key: 'osds', title: t('ceph.osds'), content: <Osds /> },
        { key: 'daemons', title: t('ceph.daemons'), content: <Daemons /> },
        { key: 'pools', title: t('word.pools'), content: <Pools /> },
        { key: 'fs', title: 'CephFS', content: <FileSystems /> },
        { key: 'flags', title: t('ceph.flags'), content: <Flags /> },
        { key: 'crush', title: 'CRUSH', content: <CrushMap /> },
        { key: 'config', title: t('ceph.configuration'), content: <Configuration /> },
        { key: 'log', title: t('ceph.log'), content: <Log /> },
      ]}
    />
  );
}
