import type { ResultOf } from '@ryokan/api/method.ts';
import type { guestFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import { textsIn } from '@ryokan/api/text.ts';
import { useMemo, useState } from 'react';
import { Alert } from '../../../components/feedback/alert.tsx';
import './firewall.css';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useVisible } from '../../../util/use-visible.ts';
import type { GuestTabProps } from '../tab-props.ts';
import { Aliases } from './aliases.tsx';
import { DatacenterOff } from './datacenter-off.tsx';
import { Enforcement } from './enforcement.tsx';
import { type FirewallTarget, firewallOf } from './firewall-calls.ts';
import { FirewallOptions } from './options.tsx';
import { Rules } from './rules.tsx';
import { IpSets } from './sets.tsx';

/** Firewall tab of a guest, with its rules, options, aliases, IP sets and packet log. */
export default function Firewall({ guest }: GuestTabProps) {
  const can = useCan();
  const mayChange = canOnGuest(can, guest, 'VM.Config.Network');
  const target = useMemo(() => firewallOf(guest, mayChange), [guest, mayChange]);
  const visible = useVisible();
  const { data: status, error } = useCall(target.calls.status, target.path, { everyMs: visible ? 5_000 : 0 });
  // Wait for the status, because its warnings are at the top and would shift the content down.
  if (!status && !error) return <Loading />;
  return (
    <div className="ry-firewall">
      {error || !status?.enforcement ? <UnknownState /> : null}
      {status ? <Warnings target={target} status={status} /> : null}
      <Rules target={target} />
      <FirewallOptions target={target} />
      <Aliases target={target} />
      <IpSets target={target} />
      {canOnGuest(can, guest, 'VM.Console') ? <PacketLog target={target} /> : null}
    </div>
  );
}

function UnknownState() {
  const t = useT();
  return <Alert isInline variant="warning" title={t('firewall.stateUnknown')} />;
}

/** Warns about conditions that keep the rules from working as written. */
function Warnings({
  target,
  status,
}: {
  target: FirewallTarget;
  status: ResultOf<typeof guestFirewall.status>;
}) {
  const t = useT();
  return (
    <div aria-live="polite">
      {status.enforcement ? (
        <Enforcement target={target} status={status} enforcement={status.enforcement} />
      ) : null}
      {status.enforcement || status.datacenter ? null : <DatacenterOff />}
      {status.problems.length > 0 ? (
        <Alert isInline variant="danger" title={t('firewall.problem')}>
          <ul>
            {textsIn(status, 'problems')
              .map(localized)
              .map((text) => (
                <li key={text}>{text}</li>
              ))}
          </ul>
          <p>{t('firewall.kept')}</p>
        </Alert>
      ) : null}
      {status.guest
        ? textsIn(status, 'notes')
            .map(localized)
            .map((text) => <Alert key={text} isInline isPlain variant="info" title={text} />)
        : null}
    </div>
  );
}

const hour = 3600;
/** Maximum number of log lines to show. The most recent lines are kept. */
const maxLogLines = 200;

export function PacketLog({ target }: { target: FirewallTarget }) {
  const t = useT();
  const visible = useVisible();
  const [since] = useState(() => Math.floor(Date.now() / 1000) - hour);
  const answer = useCall(
    target.calls.log,
    { ...target.path, since, limit: 0 },
    { everyMs: visible ? 5_000 : 0 },
  );
  const lines = (answer.data ?? []).slice(-maxLogLines).map(({ t: text }) => text);
  return (
    <Panel title={t('firewall.logLast')}>
      {lines.length > 0 ? (
        <section className="ry-packet-log" tabIndex={0} aria-label={t('firewall.logLast')}>
          <pre>{lines.join('\n')}</pre>
        </section>
      ) : (
        <Loaded answer={answer}>{() => <p className="ry-subtle">{t('firewall.logNone')}</p>}</Loaded>
      )}
    </Panel>
  );
}
