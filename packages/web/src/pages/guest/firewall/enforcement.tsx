import { AlertActionLink } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterFirewall, type guestFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { useState } from 'react';
import { requestOf, sendRequests } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { commitFirewallChange, datacenterFirewall, type FirewallTarget } from './firewall-calls.ts';

type Status = ResultOf<typeof guestFirewall.status>;

interface Props {
  readonly target: FirewallTarget;
  readonly status: Status;
  readonly enforcement: NonNullable<Status['enforcement']>;
}

const titles = {
  active: 'firewall.stateActive',
  'at-start': 'firewall.stateAtStart',
  partial: 'firewall.statePartial',
  inactive: 'firewall.stateInactive',
} as const;

const deviceReasons = {
  off: 'firewall.deviceOff',
  'not-loaded': 'firewall.deviceNotLoaded',
  'no-bridge': 'firewall.deviceNoBridge',
} as const;

/** States whether the guest's rules are in effect. If they are not, it lists every reason and offers one remedy. */
export function Enforcement(props: Props) {
  const t = useT();
  const [confirming, setConfirming] = useState(false);
  const { target, status, enforcement } = props;
  const { state, devices, affected } = enforcement;
  const isOff = !status.datacenter || !status.guest || devices.some((device) => device.state === 'off');
  // The node reports `affected` only to users who may enable the datacenter firewall.
  const mayEnable = target.mayChange && (status.datacenter === 1 || affected !== undefined);
  const reasons = [
    ...(status.datacenter ? [] : [t('firewall.datacenterOff')]),
    ...(status.guest ? [] : [t('firewall.guestOff')]),
    ...(devices.length > 0 ? [] : [t('firewall.noNetDevices')]),
    ...devices.flatMap((device) =>
      device.state === 'on' ? [] : [t(deviceReasons[device.state], { name: device.name })],
    ),
  ];
  return (
    <>
      {reasons.length === 0 ? (
        <Alert isInline variant="success" title={t(titles[state])} />
      ) : (
        <Alert
          isInline
          variant="warning"
          title={t(titles[state])}
          actionLinks={
            isOff && mayEnable ? (
              <AlertActionLink onClick={() => setConfirming(true)}>{t('firewall.enableAll')}</AlertActionLink>
            ) : null
          }
        >
          <ul>
            {reasons.map((reason) => (
              <li key={reason}>{reason}</li>
            ))}
          </ul>
          {isOff && !mayEnable ? <p>{t('firewall.askAdministrator')}</p> : null}
        </Alert>
      )}
      {confirming ? <EnableDialog {...props} onClose={() => setConfirming(false)} /> : null}
    </>
  );
}

function EnableDialog({ target, enforcement, onClose }: Props & { onClose: () => void }) {
  const t = useT();
  const { affected } = enforcement;
  const inDatacenter = requestOf(clusterFirewall.options.set, { enable: 1 });
  const own = requestOf(target.calls.enable, target.path);
  const enable = async () => {
    // This is a separate call, because the node that serves this page must check it for a lockout.
    if (affected) await commitFirewallChange(datacenterFirewall(true), sendRequests(inDatacenter));
    await commitFirewallChange(target, sendRequests(own));
  };
  return (
    <ConfirmDialog
      danger={false}
      title={t('firewall.enableAllTitle')}
      confirm={t('firewall.enableAll')}
      request={affected ? [inDatacenter, own] : own}
      run={enable}
      onClose={onClose}
    >
      <p>{t('firewall.enableGuest', { inbound: enforcement.policy_in, outbound: enforcement.policy_out })}</p>
      {enforcement.policy_in === 'ACCEPT' ? null : <p>{t('firewall.enableBlocks')}</p>}
      {affected ? (
        <Alert isInline variant="warning" title={t('firewall.enableDatacenter')}>
          <ul>
            {affected.nodes.length > 0 ? (
              <li>{t('firewall.affectedNodes', { names: affected.nodes.join(', ') })}</li>
            ) : null}
            {affected.guests.length > 0 ? (
              <li>{t('firewall.affectedGuests', { names: affected.guests.join(', ') })}</li>
            ) : null}
            {affected.hidden > 0 ? (
              <li>{t('firewall.affectedHidden', { number: String(affected.hidden) })}</li>
            ) : null}
            {affected.guests.length + affected.hidden === 0 ? (
              <li>{t('firewall.affectedNoGuests')}</li>
            ) : null}
          </ul>
        </Alert>
      ) : null}
    </ConfirmDialog>
  );
}
