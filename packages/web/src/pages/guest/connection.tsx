/** Shows the node's answer to how the user can log in to a guest. */

import { Button } from '@patternfly/react-core';
import { launchResult } from '@ryokan/api/methods/guests/launch.ts';
import {
  type GuestConnection,
  lxcConnection,
  qemuConnection,
} from '@ryokan/api/methods/network/guest-connection.ts';
import { lxcAddresses, portForwardAdd, qemuAddresses } from '@ryokan/api/methods/network/guest-network.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useEffect, useRef, useState } from 'react';
import type { GuestRef } from '../../api/guest-kinds.ts';
import { useCan } from '../../api/privileges.ts';
import { invalidate, useCall } from '../../api/query.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { CodeBlock } from '../../components/code-block.tsx';
import { describeError } from '../../components/feedback/error-notice.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useGuestAddresses } from './guest-addresses.ts';

export function ConnectionView(props: {
  guest: GuestRef;
  connection: GuestConnection;
  title: string;
  /** Name of a private key file that the user has just downloaded. */
  keyFile?: string | undefined;
}) {
  const t = useT();
  const { guest, connection, title, keyFile } = props;
  const { state, command, missing, 'remote-command': remote } = connection;
  const withKey = (line: string) => (keyFile ? line.replace('ssh', () => `ssh -i ${keyFile}`) : line);
  const message = textIn(connection, 'message');
  const lines = [
    ...(state === 'ready' && command ? [t('connect.ready')] : []),
    ...(message ? [localized(message)] : []),
  ];
  return (
    <div>
      {command ? <CodeBlock title={title} text={withKey(command)} /> : <h3>{title}</h3>}
      {remote ? <CodeBlock title={t('connect.remote')} text={withKey(remote)} /> : null}
      <p className="ry-subtle" role="status">
        {lines.join(' ')}
      </p>
      {missing === 'forward' ? (
        <ForwardButton guest={guest} isDelegated={connection['may-forward'] === 1} />
      ) : null}
    </div>
  );
}

function ForwardButton({ guest: { node, vmid }, isDelegated }: { guest: GuestRef; isDelegated: boolean }) {
  const t = useT();
  const can = useCan();
  const isAdministrator = can(`/nodes/${node}`, 'Sys.Modify') && can(`/vms/${vmid}`, 'VM.Config.Network');
  if (!isDelegated && !isAdministrator) return null;
  const forward = async () => {
    await api.call(portForwardAdd, { node, vmid, 'guest-port': 22 });
    await invalidate(qemuConnection, lxcConnection, launchResult, qemuAddresses, lxcAddresses);
  };
  return (
    <p className="ry-subtle">
      <Button variant="link" isInline onClick={() => void run(t('connect.forwardFailed'), forward)}>
        {t('connect.forward')}
      </Button>
      <br />
      {t('connect.forwardHelp')}
    </p>
  );
}

/**
 * Fetches the answer for a running guest. Each request leaves a line in the guest's SSH log, so it is rarely repeated,
 * unless the guest's addresses or forwarded ports change.
 */
export function Connection({ guest, title }: { guest: GuestRef; title: string }) {
  const t = useT();
  const { type, node, vmid } = guest;
  const [isReady, setReady] = useState(false);
  const { data, error, refetch } = useCall(
    type === 'lxc' ? lxcConnection : qemuConnection,
    { node, vmid },
    { everyMs: isReady ? 300_000 : 5000 },
  );
  const addresses = useGuestAddresses(guest).data;
  const lastAddresses = useRef(addresses);
  useEffect(() => {
    // The cache returns the same object as long as the response is equal.
    if (lastAddresses.current && lastAddresses.current !== addresses) void refetch();
    lastAddresses.current = addresses;
  }, [addresses, refetch]);
  if (isReady !== (!error && data?.state === 'ready')) setReady(!isReady);
  if (error) return <p className="ry-subtle">{describeError(error, t).text}</p>;
  if (!data) return null;
  return <ConnectionView guest={guest} connection={data} title={title} />;
}
