import { Label } from '@patternfly/react-core';
import { effectiveFeatures } from '@ryokan/api/methods/guests/creation-defaults.ts';
import { lxcInterfaces, lxcStatusCurrent } from '@ryokan/api/methods/lxc/lxc.ts';
import { featureFields } from '@ryokan/api/schema/lxc-config.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { useGuestConfig } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { describeError } from '../../../components/feedback/error-notice.tsx';
import { StateBadge } from '../../../components/object-icon.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { AddressList, ByteUsageFigure, GuestSummary } from '../summary.tsx';
import type { GuestTabProps } from '../tab-props.ts';
import { ApplicationCard } from './application/application-card.tsx';
import { addressesOf, distributions, featureNames } from './container-model.ts';

export default function ContainerSummary({ guest, state }: GuestTabProps) {
  const t = useT();
  const format = useFormat();
  const { node, vmid } = guest;
  const { data: current } = useCall(lxcStatusCurrent, { node, vmid });
  const { data: config } = useGuestConfig(guest);
  const running = state.status !== 'stopped' && state.status !== 'unknown';
  const features = effectiveFeatures({ ...config });
  const measured = { ...guest, ...current };
  return (
    <GuestSummary
      guest={guest}
      state={state}
      current={current}
      card={config?.['oci-config'] ? <ApplicationCard guest={guest} state={state} config={config} /> : null}
      facts={[
        [t('column.status'), <StateBadge key="s" row={guest} />],
        [t('column.uptime'), running && measured.uptime ? format.duration(measured.uptime) : undefined],
        [t('column.node'), node],
        [
          t('summary.ostype'),
          config && (distributions[String(config.ostype)] ?? String(config.ostype ?? '–')),
        ],
        [t('container.unprivileged'), config && <Privileges key="p" unprivileged={isUnprivileged(config)} />],
        [t('container.features'), features ? <Features key="f" text={features} /> : undefined],
        [t('summary.addresses'), running ? <Addresses key="a" guest={guest} /> : undefined],
      ]}
      figures={
        <>
          <ByteUsageFigure
            label={t('container.swap')}
            used={running ? measured.swap : 0}
            total={current?.maxswap}
          />
          <ByteUsageFigure
            label={t('container.rootfs')}
            used={running ? current?.disk : 0}
            total={measured.maxdisk}
          />
        </>
      }
    />
  );
}

/** Raw `lxc.idmap` lines also make a container unprivileged. */
const isUnprivileged = ({ unprivileged, lxc }: Readonly<Record<string, unknown>>): boolean =>
  unprivileged === 1 ||
  (Array.isArray(lxc) && lxc.some((line) => Array.isArray(line) && line[0] === 'lxc.idmap'));

/**
 * Shows whether the container is unprivileged. If it is not, notes that root in the container is also root on
 * the node.
 */
function Privileges({ unprivileged }: { unprivileged: boolean }) {
  const t = useT();
  return unprivileged ? (
    t('word.yes')
  ) : (
    <>
      {t('word.no')} <span className="ry-subtle">({t('container.privilegedHelp')})</span>
    </>
  );
}

function Features({ text }: { text: string }) {
  const names = featureNames(readPropertyString(featureFields, text).value ?? {});
  return (
    <span className="ry-inline-list">
      {names.map((name) => (
        <Label key={name} isCompact>
          {name}
        </Label>
      ))}
    </span>
  );
}

function Addresses({ guest }: { guest: GuestTabProps['guest'] }) {
  const t = useT();
  const { node, vmid } = guest;
  const { data, error } = useCall(lxcInterfaces, { node, vmid }, { everyMs: 15_000 });
  if (error && !data) return <span className="ry-subtle">{describeError(error, t).text}</span>;
  return <AddressList rows={addressesOf(data ?? [])} />;
}
