import { Spinner } from '@patternfly/react-core';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type LaunchedGuest, launchResult } from '@ryokan/api/methods/guests/launch.ts';
import { taskLog, taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import { parseUpid, taskOutcome } from '@ryokan/api/schema/upid.ts';
import { textIn } from '@ryokan/api/text.ts';
import { Link, useNavigate } from 'react-router';
import { useGuest } from '../../api/hooks.ts';
import { useCall } from '../../api/query.ts';
import { guestDisplayName } from '../../api/rows.ts';
import { CodeBlock } from '../../components/code-block.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { warningsIn } from '../../util/task-text.ts';
import { ConnectionView } from '../guest/connection.tsx';
import StackCard from '../guest/stack/stack-card.tsx';

/** Each list of services polls its guest, so a larger launch shows only links. */
const maxServiceLists = 3;

/** Shows the guests of a launch while they boot, with the commands for logging in. */
export function LaunchResult({ upid, keyFile }: { upid: string; keyFile: string | undefined }) {
  const t = useT();
  const navigate = useNavigate();
  const node = parseUpid(upid)?.node ?? '';
  const result = useCall(launchResult, { node, upid }, { everyMs: 1500 });
  const task = useCall(taskStatus, { node, upid }, { staleTime: 0 }).data;
  const status = task?.exitstatus;
  const [first] = result.data ?? [];
  return (
    <Dialog
      size="medium"
      title={t(first?.stack ? 'stack.title' : first?.application ? 'launch.launched' : 'launch.logIn')}
      onClose={() => void navigate(first ? `/${first.type}/${first.vmid}` : '/')}
    >
      <div className="ry-form-rows">
        {status && taskOutcome(status) === 'failed' ? (
          <ErrorNotice
            error={new RyokanError('failed', textIn({ status, texts: task?.texts }, 'status') ?? status)}
          />
        ) : null}
        {status && taskOutcome(status) === 'warning' ? <Warnings node={node} upid={upid} /> : null}
        {keyFile ? <CodeBlock title={t('launch.protectKey')} text={`chmod 600 ${keyFile}`} /> : null}
        <Loaded answer={result}>
          {(guests) =>
            guests.length === 0 ? (
              <p>{t('launch.noGuests')}</p>
            ) : (
              guests.map((guest) =>
                guest.stack ? (
                  <LaunchedStack
                    key={guest.vmid}
                    guest={guest}
                    showsServices={guests.length <= maxServiceLists}
                  />
                ) : (
                  <GuestLogin key={guest.vmid} node={node} guest={guest} keyFile={keyFile} />
                ),
              )
            )
          }
        </Loaded>
      </div>
    </Dialog>
  );
}

function Warnings({ node, upid }: { node: string; upid: string }) {
  const log = useCall(taskLog, { node, upid, start: 0, limit: 0, texts: true }).data ?? [];
  return [...new Set(warningsIn(log).map(localized))].map((text) => (
    <Alert key={text} variant="warning" isInline title={text} />
  ));
}

function LaunchedStack({ guest, showsServices }: { guest: LaunchedGuest; showsServices: boolean }) {
  const row = useGuest(guest.vmid).guest;
  return (
    <>
      <p>
        <Link to={`/${guest.type}/${guest.vmid}`}>{guestDisplayName(guest)}</Link>
      </p>
      {row && showsServices ? <StackCard guest={row} /> : null}
    </>
  );
}

function GuestLogin(props: { node: string; guest: LaunchedGuest; keyFile: string | undefined }) {
  const t = useT();
  const { node, guest, keyFile } = props;
  const { vmid, type, name, state } = guest;
  if (guest.application)
    return (
      <p className="ry-inline-list">
        <Link to={`/${type}/${vmid}`}>{`CT ${vmid} (${name})`}</Link>
        <span>{guest.address}</span>
      </p>
    );
  return (
    <div>
      <ConnectionView
        guest={{ type, node, vmid }}
        connection={guest.connection}
        title={`${type === 'lxc' ? 'CT' : 'VM'} ${vmid} (${name})`}
        keyFile={keyFile}
      />
      <p className="ry-inline-list">
        {state === 'waiting' ? <Spinner size="sm" aria-label={t('launch.waiting')} /> : null}
        <Link to={`/${type}/${vmid}/console`}>{t('launch.console')}</Link>
      </p>
    </div>
  );
}
