/** Draws each network as a line with its nodes and their guests. Nested lists keep it usable with a screen reader. */

import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { sdnTopology } from '@ryokan/api/methods/sdn/overview.ts';
import { lazy, Suspense, useState } from 'react';
import { Link } from 'react-router';
import { useResources } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { type Guest, isGuest, pathOf, type Resource } from '../../../api/rows.ts';
import { Panel } from '../../../components/facts.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { GuestName } from '../../../components/guest-name.tsx';
import { RowButton } from '../../../components/tables/value-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { useOpenRequest } from '../../../util/use-open-request.ts';
import { EditNetworkDialog, PrivateNetworkDialog, RemoveNetworkDialog } from './private-dialog.tsx';
import { polled } from './refresh.ts';
import { ZoneStatus } from './status-dialog.tsx';

const ForwardsDialog = lazy(() => import('./forwards-dialog.tsx'));

type Network = ResultOf<typeof sdnTopology>[number];

export function Diagram() {
  const t = useT();
  const can = useCan();
  const answer = useCall(sdnTopology, {}, polled);
  const resources = new Map(useResources().rows.map((row) => [row.id, row]));
  const [isCreating, setCreating] = useState(false);
  useOpenRequest(['private'], () => setCreating(true));
  const empty = (
    <Empty title={t(can('/sdn/zones', 'SDN.Audit') ? 'sdn.none' : 'sdn.noneVisible')}>
      {t('sdn.noneBody')}
    </Empty>
  );
  return (
    <>
      <div>
        <Button
          id="sdn-create"
          size="sm"
          isDisabled={!can('/sdn', 'SDN.Allocate')}
          onClick={() => setCreating(true)}
        >
          {t('sdn.createPrivate')}
        </Button>
      </div>
      <Loaded answer={answer}>
        {(networks) =>
          networks.length === 0
            ? empty
            : networks.map((network) => (
                <Segment
                  key={`${network.vnet} ${network.type} ${network.nodes}`}
                  network={network}
                  resources={resources}
                />
              ))
        }
      </Loaded>
      {isCreating ? <PrivateNetworkDialog onClose={() => setCreating(false)} /> : null}
    </>
  );
}

function Segment({ network, resources }: { network: Network; resources: ReadonlyMap<string, Resource> }) {
  const t = useT();
  const mayChange = useCan()('/sdn', 'SDN.Allocate');
  const [dialog, setDialog] = useState<'edit' | 'remove'>();
  const [forwarded, setForwarded] = useState<Guest>();
  const { vnet, label, zone, type, tag, pool, guests } = network;
  const name = label ?? vnet;
  const isLocal = type === 'nat' || type === 'bridge';
  const nodes = [...new Set([...network.nodes, ...guests.map(({ node }) => node)])];
  const facts = [
    ...network.subnets,
    ...network.gateways.map((gateway) => `${t('word.gateway')} ${gateway}`),
    network.snat && 'NAT',
    network.domain && `${t('word.domain')} ${network.domain}`,
    pool && `${t('word.pool')} ${pool}`,
    label && `${t('word.bridge')} ${vnet}`,
    isLocal && t(type === 'nat' ? 'sdn.natBridge' : 'sdn.hostBridge'),
    !isLocal && !network.private && `${t('sdn.zone')} ${zone} (${type})`,
    tag && `${type === 'vlan' || type === 'qinq' ? 'VLAN' : 'VNI'} ${tag}`,
  ];
  const guestItem = (guest: Network['guests'][number]) => {
    const { vmid, addresses, forwards = [] } = guest;
    const row = resources.get(`qemu/${vmid}`) ?? resources.get(`lxc/${vmid}`);
    return (
      <li key={vmid}>
        {row && isGuest(row) ? (
          <Link to={pathOf(row)}>
            <GuestName guest={row} />
          </Link>
        ) : (
          vmid
        )}
        <span className="ry-id">{addresses.join(', ')}</span>
        {forwards.map((forward) => (
          <span key={forward} className="ry-id ry-sdn-forward">
            {forward}
          </span>
        ))}
        {guest['may-forward'] && row && isGuest(row) && !row.template ? (
          <span className="ry-sdn-forward">
            <Button variant="link" isInline onClick={() => setForwarded(row)}>
              {t('portForward.title')}
            </Button>
          </span>
        ) : null}
      </li>
    );
  };
  const actions = (
    <>
      <RowButton
        text={t('action.edit')}
        label={t('sdn.editPrivate', { name })}
        onClick={() => setDialog('edit')}
      />
      <RowButton
        text={t('action.remove')}
        label={t('action.removeOf', { device: name })}
        onClick={() => setDialog('remove')}
      />
    </>
  );
  const Dialog = dialog === 'edit' ? EditNetworkDialog : RemoveNetworkDialog;
  return (
    <Panel title={name} actions={network.private && mayChange ? actions : null}>
      {dialog ? <Dialog vnet={vnet} name={name} onClose={() => setDialog(undefined)} /> : null}
      <Suspense>
        {forwarded ? <ForwardsDialog guest={forwarded} onClose={() => setForwarded(undefined)} /> : null}
      </Suspense>
      <p className="ry-subtle">{facts.filter(Boolean).join(' · ')}</p>
      <ul className={type === 'simple' ? 'ry-sdn-segment ry-sdn-separate' : 'ry-sdn-segment'}>
        {nodes.map((node) => {
          const own = guests.filter((guest) => guest.node === node);
          return (
            <li key={node}>
              <div className="ry-sdn-node">
                <p>
                  <strong>{node}</strong>
                  {isLocal ? null : <ZoneStatus status={resources.get(`sdn/${node}/${zone}`)?.status} />}
                </p>
                {own.length > 0 ? (
                  <ul>{own.map(guestItem)}</ul>
                ) : (
                  <p className="ry-subtle">{t('sdn.noGuests')}</p>
                )}
              </div>
            </li>
          );
        })}
      </ul>
    </Panel>
  );
}
