/** Guest agent tab. Shows the information that the agent reports and the actions it supports. */
import { Button } from '@patternfly/react-core';
import { powerState } from '@ryokan/api/guest-actions.ts';
import { agentQueries } from '@ryokan/api/methods/qemu/qemu-agent.ts';
import { lazy, type ReactNode, Suspense, useState } from 'react';
import { Link } from 'react-router';
import { useGuestConfig } from '../../../../api/hooks.ts';
import { canOnGuest, useCan } from '../../../../api/privileges.ts';
import { useCall } from '../../../../api/query.ts';
import { Meter } from '../../../../components/charts/meter.tsx';
import { Facts, Panel } from '../../../../components/facts.tsx';
import { Alert } from '../../../../components/feedback/alert.tsx';
import { Empty } from '../../../../components/feedback/empty.tsx';
import { describeError } from '../../../../components/feedback/error-notice.tsx';
import { Loaded } from '../../../../components/feedback/loaded.tsx';
import { Time } from '../../../../components/time.tsx';
import { useT } from '../../../../i18n/index.ts';
import { useFormat } from '../../../../util/use-format.ts';
import { useVisible } from '../../../../util/use-visible.ts';
import { StoppedGuest } from '../../console/stopped-guest.tsx';
import type { GuestTabProps } from '../../tab-props.ts';
import { FileSystemActions } from './agent-actions.tsx';
import {
  agentEnabled,
  agentSupportsCommand,
  agentVersionOf,
  fileSystemsOf,
  hostNameOf,
  interfacesOf,
  systemOf,
  usersOf,
} from './agent-model.ts';

const PasswordDialog = lazy(() => import('./password-dialog.tsx'));

/** Polling interval for guest data that changes at runtime. */
const everyMs = 15_000;

export default function Agent(props: GuestTabProps) {
  const t = useT();
  const { node, vmid } = props.guest;
  const config = useGuestConfig(props.guest);
  const visible = useVisible();
  const enabled = agentEnabled(config.data?.agent);
  const running = powerState(props.state) === 'running';
  const info = useCall(
    agentQueries['guest-info'],
    { node, vmid },
    { enabled: enabled && running, everyMs: visible ? everyMs : 0 },
  );
  if (config.data && !enabled)
    return (
      <Empty title={t('agent.off')} action={<Link to={`/qemu/${vmid}/options`}>{t('agent.toOptions')}</Link>}>
        {t('agent.offBody')}
      </Empty>
    );
  if (!running) return <StoppedGuest {...props} body={t('agent.needsRunning')} />;
  if (info.error)
    return <AgentNotResponding error={info.error} ostype={config.data?.ostype} onRetry={info.refetch} />;
  return <Loaded answer={info}>{({ result }) => <AgentPanels {...props} info={result} />}</Loaded>;
}

/**
 * Shows how to install the agent in the guest. Used when the agent is enabled in the config but does not
 * respond.
 */
function AgentNotResponding(props: { error: unknown; ostype: unknown; onRetry: () => unknown }) {
  const t = useT();
  const windows = /^w/.test(String(props.ostype ?? ''));
  return (
    <Empty
      title={t('agent.absent')}
      action={
        <Button variant="secondary" onClick={() => void props.onRetry()}>
          {t('action.retry')}
        </Button>
      }
    >
      <p>{windows ? t('agent.installWindows') : t('agent.installLinux')}</p>
      {windows ? null : (
        <pre className="ry-code">apt install qemu-guest-agent{'\n'}systemctl start qemu-guest-agent</pre>
      )}
      <p className="ry-subtle">{t('agent.absentReason', { reason: describeError(props.error, t).text })}</p>
    </Empty>
  );
}

function AgentPanels({ guest, info }: GuestTabProps & { info: unknown }) {
  const t = useT();
  const { node, vmid } = guest;
  const [password, setPassword] = useState(false);
  const can = useCan();
  const hasUnrestrictedAccess = canOnGuest(can, guest, 'VM.GuestAgent.Unrestricted');
  const mayFreeze = hasUnrestrictedAccess || canOnGuest(can, guest, 'VM.GuestAgent.FileSystemMgmt');
  return (
    <div className="ry-summary">
      <div className="ry-column">
        <SystemPanel node={node} vmid={vmid} info={info} />
        <NetworkPanel node={node} vmid={vmid} />
      </div>
      <div className="ry-column">
        <FileSystemPanel
          node={node}
          vmid={vmid}
          actions={mayFreeze ? <FileSystemActions node={node} vmid={vmid} info={info} /> : null}
        />
        <UsersPanel
          node={node}
          vmid={vmid}
          actions={
            hasUnrestrictedAccess && agentSupportsCommand(info, 'guest-set-user-password') ? (
              <Button variant="link" size="sm" onClick={() => setPassword(true)}>
                {t('agent.setPassword')}
              </Button>
            ) : null
          }
        />
      </div>
      {password ? (
        <Suspense fallback={null}>
          <PasswordDialog node={node} vmid={vmid} onClose={() => setPassword(false)} />
        </Suspense>
      ) : null}
    </div>
  );
}

interface PartProps {
  readonly node: string;
  readonly vmid: number;
}

function SystemPanel({ node, vmid, info }: PartProps & { info: unknown }) {
  const t = useT();
  const system = useCall(agentQueries['guest-get-osinfo'], { node, vmid });
  const host = useCall(agentQueries['guest-get-host-name'], { node, vmid });
  const { name, kernel, machine } = systemOf(system.data?.result);
  return (
    <Panel title={t('agent.system')}>
      <Failure error={system.data ? undefined : system.error} />
      <Facts
        rows={[
          [t('agent.hostName'), hostNameOf(host.data?.result)],
          [t('agent.os'), name],
          [t('word.kernel'), [kernel, machine].filter(Boolean).join(' ') || undefined],
          [t('agent.version'), agentVersionOf(info)],
        ]}
      />
    </Panel>
  );
}

function NetworkPanel({ node, vmid }: PartProps) {
  const t = useT();
  const { data, error } = useCall(agentQueries['guest-network-get-interfaces'], { node, vmid }, { everyMs });
  const interfaces = interfacesOf(data?.result);
  return (
    <Panel title={t('summary.addresses')}>
      <Failure error={data ? undefined : error} />
      {data && interfaces.length === 0 ? <p className="ry-subtle">{t('agent.noNetDevices')}</p> : null}
      <Facts
        rows={interfaces.map((iface) => [
          iface.name,
          <ul key={iface.name} className="ry-id-list">
            {iface.addresses.map((address) => (
              <li key={address} className="ry-id">
                {address}
              </li>
            ))}
            {iface.mac ? <li className="ry-id ry-subtle">{iface.mac}</li> : null}
          </ul>,
        ])}
      />
    </Panel>
  );
}

function FileSystemPanel({ node, vmid, actions }: PartProps & { actions: ReactNode }) {
  const t = useT();
  const format = useFormat();
  const { data, error } = useCall(agentQueries['guest-get-fsinfo'], { node, vmid }, { everyMs });
  const systems = fileSystemsOf(data?.result);
  return (
    <Panel title={t('agent.fileSystems')} actions={actions}>
      <Failure error={data ? undefined : error} />
      {data && systems.length === 0 ? <p className="ry-subtle">{t('agent.noFileSystems')}</p> : null}
      {systems.map((fileSystem) => (
        <Meter
          key={fileSystem.mountpoint}
          label={fileSystem.mountpoint}
          share={fileSystem.total ? (fileSystem.used ?? 0) / fileSystem.total : undefined}
          warnAt={0.9}
          detail={[
            fileSystem.type,
            fileSystem.device,
            fileSystem.total === undefined
              ? ''
              : t('summary.of', {
                  used: format.bytes(fileSystem.used ?? 0),
                  total: format.bytes(fileSystem.total),
                }),
          ]
            .filter(Boolean)
            .join(' · ')}
        />
      ))}
    </Panel>
  );
}

function UsersPanel({ node, vmid, actions }: PartProps & { actions: ReactNode }) {
  const t = useT();
  const { data, error } = useCall(agentQueries['guest-get-users'], { node, vmid }, { everyMs });
  const users = usersOf(data?.result);
  return (
    <Panel title={t('agent.users')} actions={actions}>
      <Failure error={data ? undefined : error} />
      {data && users.length === 0 ? <p className="ry-subtle">{t('agent.nobody')}</p> : null}
      <Facts
        rows={users.map((login, index) => [
          `${login.domain ? `${login.domain}\\` : ''}${login.user}${index > 0 ? ` #${index + 1}` : ''}`,
          login.since === undefined ? '' : <Time key="t" at={login.since} />,
        ])}
      />
    </Panel>
  );
}

/** Shows the error of a single agent query inline, because the other queries may have succeeded. */
function Failure({ error }: { error: unknown }) {
  const t = useT();
  return error ? <Alert isInline isPlain variant="warning" title={describeError(error, t).text} /> : null;
}
