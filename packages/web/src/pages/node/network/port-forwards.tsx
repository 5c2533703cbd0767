import { Button } from '@patternfly/react-core';
import { formatNodePort, formatPortSpan, parsePortSpan } from '@ryokan/api/display/port-span.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  lxcAddresses,
  portForwardAdd,
  portForwardList,
  portForwardRemove,
  qemuAddresses,
} from '@ryokan/api/methods/network/guest-network.ts';
import { useState } from 'react';
import { useResources } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { type Guest, guestDisplayName, isGuest } from '../../../api/rows.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { RowButton, ValueRow, ValueTable } from '../../../components/tables/value-table.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';

const states = {
  active: 'portForward.active',
  pending: 'portForward.pending',
  'no-address': 'portForward.noAddress',
  stopped: 'portForward.stopped',
  disconnected: 'portForward.disconnected',
  replaced: 'portForward.replaced',
  'port-in-use': 'portForward.portInUse',
  relayed: 'portForward.relayed',
  revoked: 'portForward.revoked',
  'address-missing': 'portForward.addressMissing',
} as const;

type Forward = ResultOf<typeof portForwardList>[number];

const protocolOf = (text: string): 'tcp' | 'udp' => (text === 'udp' ? 'udp' : 'tcp');
const nameOf = (forward: Forward) => formatNodePort({ ...forward, nodeAddress: forward['node-address'] });
const refresh = () => invalidate(portForwardList, qemuAddresses, lxcAddresses);
const choiceOf = (guest: Guest) => ({ value: String(guest.vmid), label: guestDisplayName(guest) });

/** Lists the ports of the node that lead to guests in private networks. */
export function PortForwards({ node }: { node: string }) {
  const mayChange = useCan()(`/nodes/${node}`, 'Sys.Modify');
  const { data } = useCall(portForwardList, { node }, { everyMs: 5_000 });
  const guests = useResources()
    .rows.filter(isGuest)
    .filter((guest) => guest.node === node && !guest.template);
  return data ? <ForwardPanel node={node} guests={guests} forwards={data} mayChange={mayChange} /> : null;
}

/** Lets the user change the forwards of one guest, if an administrator has allowed it. */
export default function GuestForwards(props: { guest: Guest; known: ResultOf<typeof qemuAddresses> }) {
  const { guest, known } = props;
  return (
    <ForwardPanel
      node={guest.node}
      guests={[guest]}
      forwards={known.forwards}
      range={known.range}
      mayChange
    />
  );
}

function ForwardPanel(props: {
  node: string;
  guests: readonly Guest[];
  forwards: ResultOf<typeof portForwardList>;
  range?: string | undefined;
  mayChange: boolean;
}) {
  const t = useT();
  const { node, forwards, range, mayChange } = props;
  const guests = props.guests.map(choiceOf);
  const [isAdding, setAdding] = useState(false);
  const [removing, setRemoving] = useState<Forward>();
  const add = (
    <Button size="sm" variant="secondary" onClick={() => setAdding(true)}>
      {t('portForward.add')}
    </Button>
  );
  return (
    <Panel title={t('portForward.title')} className="ry-span" actions={mayChange ? add : null}>
      {forwards.length === 0 ? (
        <p className="ry-subtle">{t('portForward.none')}</p>
      ) : (
        <ValueTable label={t('portForward.title')} name={t('portForward.port')} value={t('word.guest')}>
          {forwards.map((forward) => (
            <ValueRow
              key={`${nameOf(forward)} ${forward.vmid}`}
              name={<span className="ry-id">{nameOf(forward)}</span>}
              actions={
                <RowButton
                  text={t('action.remove')}
                  label={t('action.removeOf', { device: nameOf(forward) })}
                  disabled={!mayChange}
                  onClick={() => setRemoving(forward)}
                />
              }
            >
              {guests.find(({ value }) => value === String(forward.vmid))?.label ?? forward.vmid}{' '}
              <span className="ry-id">{`${forward.state === 'relayed' ? '' : (forward.address ?? '')}:${formatPortSpan({ ...forward, port: forward['guest-port'] })}`}</span>{' '}
              <span className="ry-subtle">{t(states[forward.state])}</span>
            </ValueRow>
          ))}
        </ValueTable>
      )}
      {isAdding ? (
        <AddDialog node={node} guests={guests} range={range} onClose={() => setAdding(false)} />
      ) : null}
      {removing ? (
        <ConfirmDialog
          title={t('portForward.remove', { port: nameOf(removing) })}
          confirm={t('action.remove')}
          onClose={() => setRemoving(undefined)}
          request={requestOf(portForwardRemove, {
            node,
            port: removing.port,
            proto: protocolOf(removing.proto),
            ...(removing['node-address'] ? { 'node-address': removing['node-address'] } : {}),
          })}
          refresh={refresh}
        >
          <p>{t('portForward.removeBody')}</p>
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}

function AddDialog({
  node,
  guests,
  range,
  onClose,
}: {
  node: string;
  range: string | undefined;
  guests: { value: string; label: string }[];
  onClose: () => void;
}) {
  const t = useT();
  const form = useEditForm(portForwardAdd, undefined, {
    vmid: guests[0]?.value ?? '',
    'guest-port': '22',
    proto: 'tcp',
  });
  const [vmid, guestPort] = [form.text('vmid').value, form.text('guest-port').value];
  const check = (text: string) => (parsePortSpan(text) ? undefined : t('portForward.badPort'));
  return (
    <FormDialog
      title={t('portForward.add')}
      ready={vmid !== '' && guestPort !== ''}
      onClose={onClose}
      request={requestOf(portForwardAdd, {
        ...form.values,
        node,
        vmid: Number(vmid),
        'guest-port': guestPort,
      })}
      refresh={refresh}
    >
      <SelectField id="vmid" label={t('word.guest')} choices={guests} {...form.text('vmid')} />
      <TextField
        id="guest-port"
        label={t('portForward.guestPort')}
        help={t('portForward.guestPortHelp')}
        required
        check={check}
        {...form.text('guest-port')}
      />
      <TextField
        id="port"
        label={t('portForward.port')}
        help={range ? t('portForward.rangeHelp', { range }) : t('portForward.portHelp')}
        check={check}
        {...form.text('port')}
      />
      <TextField
        id="node-address"
        label={t('portForward.nodeAddress')}
        help={t('portForward.nodeAddressHelp')}
        {...form.text('node-address')}
      />
      <SelectField
        id="proto"
        label={t('word.protocol')}
        choices={['tcp', 'udp'].map((value) => ({ value, label: value.toUpperCase() }))}
        {...form.text('proto')}
      />
      <p className="ry-subtle">{t('portForward.exposure')}</p>
    </FormDialog>
  );
}
