import { qemuStatusCurrent } from '@ryokan/api/methods/qemu/qemu.ts';
import { agentQueries } from '@ryokan/api/methods/qemu/qemu-agent.ts';
import { useGuestConfig } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { Measure } from '../../../components/charts/measure.tsx';
import { StateBadge } from '../../../components/object-icon.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { osTypes } from '../config/option-list.ts';
import { useGuestAddresses } from '../guest-addresses.ts';
import { AddressList, GuestSummary } from '../summary.tsx';
import type { GuestTabProps } from '../tab-props.ts';
import { addressesOf } from './agent/agent-model.ts';

export default function MachineSummary({ guest, state }: GuestTabProps) {
  const t = useT();
  const format = useFormat();
  const { node, vmid } = guest;
  const { data: current } = useCall(qemuStatusCurrent, { node, vmid });
  const { data: config } = useGuestConfig(guest);
  const running = state.status !== 'stopped' && state.status !== 'unknown';
  const { uptime, maxdisk } = { ...guest, ...current };
  return (
    <GuestSummary
      guest={guest}
      state={state}
      current={current}
      facts={[
        [t('column.status'), <Status key="s" guest={guest} qmpstatus={current?.qmpstatus} />],
        [
          t('column.uptime'),
          running && uptime ? <Measure key="u" text={format.duration(uptime)} /> : undefined,
        ],
        [t('column.node'), node],
        [t('summary.bootdisk'), maxdisk ? <Measure key="d" text={format.bytes(maxdisk)} /> : undefined],
        [
          t('summary.memoryOfNode'),
          running && current?.memhost ? <Measure key="m" text={format.bytes(current.memhost)} /> : undefined,
        ],
        [t('summary.machine'), current?.['running-machine']],
        [t('summary.qemu'), current?.['running-qemu']],
        [t('summary.ostype'), osTypes.find((osType) => osType.value === config?.ostype)?.label],
        [
          t('summary.addresses'),
          <Addresses key="a" guest={guest} enabled={running && Boolean(current?.agent)} />,
        ],
      ]}
    />
  );
}

/**
 * Shows the addresses reported by the guest agent, or else those that the node knows.
 */
function Addresses({ guest, enabled }: { guest: GuestTabProps['guest']; enabled: boolean }) {
  const t = useT();
  const { node, vmid } = guest;
  const method = agentQueries['guest-network-get-interfaces'];
  const { data, error } = useCall(method, { node, vmid }, { enabled, everyMs: enabled ? 15_000 : 0 });
  const { data: known } = useGuestAddresses(guest);
  const reported = enabled && data ? addressesOf(data.result) : [];
  const rows =
    reported.length > 0
      ? reported
      : (known?.addresses ?? []).map(({ device, address }) => ({ name: device, address }));
  if (rows.length > 0 || (enabled && !error) || guest.status === 'stopped')
    return <AddressList rows={rows} />;
  return <span className="ry-subtle">{t(enabled ? 'summary.agentSilent' : 'summary.noAgent')}</span>;
}

/** Shows the state badge, followed by QEMU's run state if that is more specific. */
function Status({ guest, qmpstatus }: { guest: GuestTabProps['guest']; qmpstatus: string | undefined }) {
  const plain = ['running', 'stopped', 'paused'].includes(qmpstatus ?? 'running');
  return (
    <>
      <StateBadge row={guest} />
      {plain ? null : <span className="ry-subtle"> ({qmpstatus})</span>}
    </>
  );
}
