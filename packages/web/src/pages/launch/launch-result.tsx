import { Spinner } from '@patternfly/react-core';
import { RyokanError } from '@ryokan/api/errors.ts';
import { clusterStatus } from '@ryokan/api/methods/cluster/cluster.ts';
import { type LaunchedGuest, launchResult } from '@ryokan/api/methods/guests/launch.ts';
import { taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import { parseUpid, taskOutcome } from '@ryokan/api/schema/upid.ts';
import { textIn } from '@ryokan/api/text.ts';
import { Link, useNavigate } from 'react-router';
import { useCall } from '../../api/query.ts';
import { CodeBlock } from '../../components/code-block.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { useT } from '../../i18n/index.ts';

const states = {
  stopped: 'launch.stopped',
  waiting: 'launch.waiting',
  ready: 'launch.ready',
  running: 'launch.running',
} as const;

/** A browser that reaches the node through loopback runs on it, so it can use the guest's own address. */
const remoteHost = (): string | undefined =>
  /^(?:localhost$|127\.|\[::1\])/.test(location.hostname)
    ? undefined
    : location.hostname.replace(/[[\]]/g, '');

/** Shows the guests of a launch while they boot, with the commands for logging in. */
export function LaunchResult({ upid, keyFile }: { upid: string; keyFile: string | undefined }) {
  const t = useT();
  const navigate = useNavigate();
  const node = parseUpid(upid)?.node ?? '';
  const result = useCall(launchResult, { node, upid }, { everyMs: 1500 });
  const task = useCall(taskStatus, { node, upid }, { staleTime: 0 }).data;
  const status = task?.exitstatus;
  const { data: members = [] } = useCall(
    clusterStatus,
    {},
    { enabled: result.data?.some(({ port }) => port) === true },
  );
  const other = members.find((member) => member.type === 'node' && member.name === node && !member.local);
  const [first] = result.data ?? [];
  return (
    <Dialog
      size="medium"
      title={t('launch.logIn')}
      onClose={() => void navigate(first ? `/${first.type}/${first.vmid}` : '/')}
    >
      <div className="ry-form-rows">
        {status && taskOutcome(status) === 'failed' ? (
          <ErrorNotice
            error={new RyokanError('failed', textIn({ status, texts: task?.texts }, 'status') ?? status)}
          />
        ) : null}
        {keyFile ? <CodeBlock title={t('launch.protectKey')} text={`chmod 600 ${keyFile}`} /> : null}
        <Loaded answer={result}>
          {(guests) =>
            guests.length === 0 ? (
              <p>{t('launch.noGuests')}</p>
            ) : (
              guests.map((guest) => (
                <GuestLogin
                  key={guest.vmid}
                  guest={guest}
                  host={other?.ip ?? remoteHost()}
                  keyFile={keyFile}
                />
              ))
            )
          }
        </Loaded>
        {result.data?.some(({ state, address, nat }) => state === 'waiting' && !address && !nat) ? (
          <p className="ry-subtle">{t('launch.needsDhcp')}</p>
        ) : null}
      </div>
    </Dialog>
  );
}

function GuestLogin({
  guest,
  host,
  keyFile,
}: {
  guest: LaunchedGuest;
  host: string | undefined;
  keyFile: string | undefined;
}) {
  const t = useT();
  const { vmid, type, name, state, user, port } = guest;
  const command = host && port ? `ssh -p ${port} ${user ? `${user}@` : ''}${host}` : guest.command;
  const title = `${type === 'lxc' ? 'CT' : 'VM'} ${vmid} (${name})`;
  return (
    <div>
      {command ? (
        <CodeBlock title={title} text={keyFile ? command.replace('ssh', `ssh -i ${keyFile}`) : command} />
      ) : (
        <h3>{title}</h3>
      )}
      <p className="ry-inline-list" role="status">
        {state === 'waiting' ? <Spinner size="sm" aria-label={t('launch.waiting')} /> : null}
        {t(states[state])} <Link to={`/${type}/${vmid}/console`}>{t('launch.console')}</Link>
      </p>
      {command && guest.nat && !(host && port) ? (
        <p className="ry-subtle">
          {port ? t('launch.forwarded', { port: String(port) }) : t('launch.nodeOnly')}
        </p>
      ) : null}
    </div>
  );
}
