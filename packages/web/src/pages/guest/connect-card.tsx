import { qemuScreen } from '@ryokan/api/methods/qemu/qemu.ts';
import { Link } from 'react-router';
import { useGuestConfig } from '../../api/hooks.ts';
import { canOnGuest, useCan, usePermissionTable } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { type Guest, pathOf } from '../../api/rows.ts';
import { session } from '../../api/session.ts';
import { Panel } from '../../components/facts.tsx';
import { useT } from '../../i18n/index.ts';
import { useVisible } from '../../util/use-visible.ts';
import { Connection } from './connection.tsx';
import './connect-card.css';

/** The ways into a guest: its screen, and the node's answer to how SSH reaches it. */
export function ConnectCard({ guest, running }: { guest: Guest; running: boolean }) {
  const t = useT();
  const { data: config } = useGuestConfig(guest);
  const mayView = canOnGuest(useCan(), guest, 'VM.Console');
  const isWindows = String(config?.ostype).startsWith('w');
  return (
    <Panel title={t('connect.title')}>
      {running ? (
        <div className="ry-connect">
          {mayView ? <Screen guest={guest} isSerial={/\bserial\d/.test(String(config?.vga))} /> : null}
          {isWindows ? (
            <p className="ry-subtle">{t('connect.windows')}</p>
          ) : (
            config && <Connection guest={guest} title="SSH" />
          )}
        </div>
      ) : (
        <p className="ry-subtle">{t(guest.status === 'stopped' ? 'connect.stopped' : 'state.unknown')}</p>
      )}
    </Panel>
  );
}

/** Links to the console. A guest that has only a terminal shows a prompt instead of a picture. */
function Screen({ guest, isSerial }: { guest: Guest; isSerial: boolean }) {
  const t = useT();
  const { node, vmid } = guest;
  const isPermissionKnown = usePermissionTable() !== undefined || session()?.username === 'root@pam';
  const hasScreen = guest.type === 'qemu' && !isSerial;
  const enabled = useVisible() && isPermissionKnown && hasScreen && !guest.lock;
  const { data, error } = useCall(qemuScreen, { node, vmid }, { enabled, everyMs: 10_000 });
  return (
    <Link className="ry-screen-preview" to={`${pathOf(guest)}/${isSerial ? 'serial' : 'console'}`}>
      {data?.screenshot && !error ? (
        <img src={`data:image/png;base64,${data.screenshot}`} alt="" />
      ) : (
        <samp aria-hidden>{hasScreen ? '' : '>_'}</samp>
      )}
      <span>{t('connect.console')}</span>
    </Link>
  );
}
