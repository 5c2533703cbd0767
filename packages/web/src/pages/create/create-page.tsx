import CloudIcon from '@patternfly/react-icons/dist/esm/icons/cloud-icon';
import CompactDiscIcon from '@patternfly/react-icons/dist/esm/icons/compact-disc-icon';
import CubeIcon from '@patternfly/react-icons/dist/esm/icons/cube-icon';
import CubesIcon from '@patternfly/react-icons/dist/esm/icons/cubes-icon';
import HddIcon from '@patternfly/react-icons/dist/esm/icons/hdd-icon';
import HistoryIcon from '@patternfly/react-icons/dist/esm/icons/history-icon';
import LayerGroupIcon from '@patternfly/react-icons/dist/esm/icons/layer-group-icon';
import ServerIcon from '@patternfly/react-icons/dist/esm/icons/server-icon';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import { type ReactNode, useEffect } from 'react';
import { Link, useSearchParams } from 'react-router';
import { hasAreaPrivilege } from '../../api/session.ts';
import { Empty } from '../../components/feedback/empty.tsx';
import { useT } from '../../i18n/index.ts';
import { useMayCreateGuest } from './may-create.ts';
import './create.css';

const sources = [
  ['/create/launch', CloudIcon, 'launch.image', 'create.launchAbout', 'create.launch'],
  [
    '/create/launch?image=lxc/%2Bregistry',
    CubesIcon,
    'launch.application',
    'create.applicationAbout',
    'create.application',
  ],
  [`/create/launch?image=lxc/${stackImage}`, LayerGroupIcon, 'stack.title', 'stack.about', 'create.stack'],
  ['/create/qemu', CompactDiscIcon, 'images.iso', 'create.vmAbout', 'create.vm'],
  ['/create/lxc', CubeIcon, 'images.vztmpl', 'create.containerAbout', 'create.container'],
  ['/create/restore', HistoryIcon, 'protection.backup', 'create.restoreAbout', 'create.restore'],
  ['/create/import', HddIcon, 'images.import', 'create.importAbout', 'import.palette'],
  ['/datacenter/import', ServerIcon, 'create.otherHost', 'create.assistantAbout', 'create.assistant'],
] as const;

/** Asks for the source of a new guest, and leads to the form or wizard for that source. */
export default function CreatePage() {
  const t = useT();
  const node = useSearchParams()[0].get('node');
  const isHidden: Readonly<Record<string, boolean>> = {
    '/create/restore':
      !hasAreaPrivilege('vms', 'VM.Backup') && !hasAreaPrivilege('storage', 'Datastore.Allocate'),
    '/datacenter/import': !hasAreaPrivilege('dc', 'Sys.Modify'),
  };
  if (!useMayCreateGuest())
    return (
      <Empty heading="h1" title={t('create.title')}>
        {t('launch.noPool')}
      </Empty>
    );
  return (
    <PlainPage title={t('create.title')}>
      <div className="ry-sources">
        <p>{t('create.chooseSource')}</p>
        {sources
          .filter(([path]) => !isHidden[path])
          .map(([path, Icon, title, about, action]) => (
            <section key={path} className="ry-panel">
              <Icon />
              <h2>{t(title)}</h2>
              <p className="ry-subtle">{t(about)}</p>
              <Link
                to={node ? `${path}${path.includes('?') ? '&' : '?'}${new URLSearchParams({ node })}` : path}
              >
                {t(action)}
              </Link>
            </section>
          ))}
      </div>
    </PlainPage>
  );
}

export function PlainPage({ title, children }: { title: string; children: ReactNode }) {
  useEffect(() => {
    document.title = `${title} – Ryokan`;
  }, [title]);
  return (
    <div className="ry-page">
      <header className="ry-page-header">
        <div className="ry-page-title">
          <h1>{title}</h1>
        </div>
      </header>
      <div className="ry-page-body">{children}</div>
    </div>
  );
}
