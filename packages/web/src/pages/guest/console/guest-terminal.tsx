import { lxcTermproxy, lxcVncwebsocket } from '@ryokan/api/methods/lxc/lxc-consoles.ts';
import { qemuTermproxy, qemuVncwebsocket } from '@ryokan/api/methods/qemu/qemu.ts';
import type { ReactNode } from 'react';
import { type GuestRef, guestDisplayName } from '../../../api/guest-kinds.ts';
import { api } from '../../../api/session.ts';
import { Terminal } from '../../../components/console/lazy-terminal.tsx';
import type { TerminalAccess } from '../../../components/console/terminal.tsx';
import { consoleUrl } from '../../../components/console/websocket-url.ts';
import { useT } from '../../../i18n/index.ts';

const serialPorts = ['serial0', 'serial1', 'serial2', 'serial3'] as const;
type SerialPort = (typeof serialPorts)[number];

/** Terminal for a serial port of a VM or the console of a container. */
export function GuestTerminal(props: {
  guest: GuestRef;
  /** Serial port of a VM. Defaults to the first port and is ignored for containers. */
  port?: string;
  available: boolean;
  off: ReactNode;
  actions?: ReactNode;
  /**
   * If true, the terminal offers a new session when the shell exits instead of reconnecting automatically.
   */
  once?: boolean;
}) {
  const t = useT();
  const { guest, once } = props;
  const port = serialPorts.find((candidate) => candidate === props.port) ?? 'serial0';
  const device = guest.type === 'lxc' ? t('tab.console') : port;
  return (
    <Terminal
      id={`${guest.node}/${guest.vmid}/${device}`}
      label={t('console.terminalLabel', { device, name: guestDisplayName(guest) })}
      available={props.available}
      off={props.off}
      actions={props.actions}
      once={once ?? false}
      open={() => openTerminal(guest, port)}
    />
  );
}

async function openTerminal({ type, node, vmid }: GuestRef, serial: SerialPort): Promise<TerminalAccess> {
  const access =
    type === 'lxc'
      ? await api.call(lxcTermproxy, { node, vmid })
      : await api.call(qemuTermproxy, { node, vmid, serial });
  const { path } = type === 'lxc' ? lxcVncwebsocket : qemuVncwebsocket;
  return { user: access.user, ticket: access.ticket, url: consoleUrl(path, { node, vmid }, access) };
}
