/** One guest on the page "My machines". */

import { Button } from '@patternfly/react-core';
import { qemuConfigSet } from '@ryokan/api/methods/qemu/qemu.ts';
import { mergeSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { useGuestConfig } from '../../api/hooks.ts';
import { canOnGuest, useCan } from '../../api/privileges.ts';
import { type Guest, guestDisplayName, guestState } from '../../api/rows.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { Facts, Panel } from '../../components/facts.tsx';
import { StateBadge } from '../../components/object-icon.tsx';
import { useSavedSshKeys } from '../../forms/ssh-keys-field.tsx';
import { useT } from '../../i18n/index.ts';
import { GuestActions } from '../guest/actions/guest-actions.tsx';
import { useMayEdit } from '../guest/config/config-privileges.ts';
import { Connection } from '../guest/connection.tsx';
import { amountText } from './quota-usage.tsx';

export function MachineCard({ guest }: { guest: Guest }) {
  const t = useT();
  const can = useCan();
  const path = `/${guest.type}/${guest.vmid}`;
  return (
    <Panel className="ry-machine" title={guestDisplayName(guest)} actions={<StateBadge row={guest} />}>
      <div className="ry-form-rows">
        <Facts
          rows={[
            [t('quotas.cpus'), guest.maxcpu],
            [t('column.memory'), guest.maxmem && amountText('memory', guest.maxmem / 1024 ** 2)],
          ]}
        />
        {guest.status === 'running' ? (
          <Connection guest={guest} title={t('quotas.ssh', { vmid: String(guest.vmid) })} />
        ) : null}
        <div className="ry-machine-actions">
          <GuestActions guest={guest} state={guestState(guest)} spice={false} />
          {canOnGuest(can, guest, 'VM.Console') ? (
            <Link to={`${path}/console`}>{t('tab.console')}</Link>
          ) : null}
          <Link to={`${path}/summary`}>{t('word.details')}</Link>
        </div>
        <MissingKeys guest={guest} />
      </div>
    </Panel>
  );
}

/** Members usually save a key only after their guests have been created. */
function MissingKeys({ guest }: { guest: Guest }) {
  const t = useT();
  const may = useMayEdit(guest);
  const config = useGuestConfig(guest).data;
  const saved = useSavedSshKeys() ?? [];
  const [isAdded, setAdded] = useState(false);
  if (isAdded) return <p role="status">{t('quotas.keysAdded')}</p>;
  if (!config || !Object.values(config).some((value) => /vm-\d+-cloudinit/.test(String(value)))) return null;
  const sshkeys = mergeSshKeys(String(config.sshkeys ?? ''), saved);
  if (sshkeys === undefined || !may.key('sshkeys')) return null;
  const add = async () => {
    await api.call(qemuConfigSet, { node: guest.node, vmid: guest.vmid, sshkeys, digest: config.digest });
    setAdded(true);
  };
  return (
    <Button variant="link" isInline onClick={() => void run(t('quotas.keysFailed'), add)}>
      {t('quotas.addKeys')}
    </Button>
  );
}
