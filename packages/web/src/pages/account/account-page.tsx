/** Account page for the current user's password, second factors, SSH keys and sessions. */
import UserIcon from '@patternfly/react-icons/dist/esm/icons/user-icon';
import type { ComponentType } from 'react';
import { Navigate, useParams } from 'react-router';
import { useSession } from '../../api/session.ts';
import { ObjectPage } from '../../components/object-page.tsx';
import { useT } from '../../i18n/index.ts';
import { Factors } from './factors.tsx';
import { Password } from './password.tsx';
import { Sessions } from './sessions.tsx';
import { SshKeys } from './ssh-keys.tsx';

const tabs: Readonly<Record<string, ComponentType>> = {
  password: Password,
  factors: Factors,
  'ssh-keys': SshKeys,
  sessions: Sessions,
};

export default function AccountPage() {
  const t = useT();
  const session = useSession();
  const { tab = '' } = useParams();
  const Tab = tabs[tab];
  if (!Tab) return <Navigate to="/account/password" replace />;
  return (
    <ObjectPage
      icon={<UserIcon />}
      title={session?.username ?? ''}
      basePath="/account"
      tabs={[
        { key: 'password', title: t('login.password') },
        { key: 'factors', title: t('account.factors') },
        { key: 'ssh-keys', title: t('account.sshKeys') },
        { key: 'sessions', title: t('account.sessions') },
      ]}
      tab={tab}
    >
      <Tab />
    </ObjectPage>
  );
}
