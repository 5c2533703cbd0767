/** Handlers that open VM displays and serial consoles. */

import { randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { qemuTermproxy, qemuVncproxy, qemuVncwebsocket } from '@ryokan/api/methods/qemu/qemu.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConsoleTarget } from '../../../console/session.ts';
import { unixTarget } from '../../../console/sessions.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import { requireRunningVm } from '../../../guests/qemu/lifecycle/power.ts';
import { qemuRunPaths } from '../../../guests/qemu/run-paths.ts';
import { commandLine } from '../../../host/process/procfs.ts';
import { RelayReply } from '../../dispatcher.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { openConsole } from '../../open-console.ts';
import type { QemuDaemonServices } from './services.ts';

/** Time in seconds within which the client must connect to a requested display. */
const vncPasswordTtlSeconds = 30;

/**
 * Generates VNC passwords. QEMU holds only one password per VM. While an earlier caller may still be
 * connecting, later callers get the same password, so that no caller is refused. Sharing the password is
 * safe, because the console ticket already controls access.
 */
class VncPasswords {
  private readonly given = new Map<number, { readonly password: string; readonly until: number }>();

  of(vmid: number): string {
    const now = Date.now();
    const known = this.given.get(vmid);
    const password = known && known.until > now ? known.password : randomBytes(6).toString('base64url');
    this.given.set(vmid, { password, until: now + vncPasswordTtlSeconds * 1000 });
    return password;
  }
}

export function qemuConsoleHandlers(table: HandlerTable, services: QemuDaemonServices): void {
  const { consoles, settings, store } = services;
  const vncPasswords = new VncPasswords();

  const open = (call: Call, vmid: number, target: ConsoleTarget) =>
    openConsole(services, call, { path: `/vms/${vmid}`, type: 'vncproxy', id: String(vmid), target });

  const assertScreenAvailable = (vmid: number) => {
    readGuest(store, 'qemu', settings.node, vmid);
    return requireRunningVm(services, vmid);
  };
  const openScreen = async (params: ParamsOf<typeof qemuVncproxy>, call: Call) => {
    const { vmid } = params;
    // The options of the VM and the datacenter may have changed since the start.
    const args = commandLine(assertScreenAvailable(vmid).pid);
    const keyboard = args.findLast((_, index) => args[index - 1] === '-k');
    const { vnc } = qemuRunPaths(services.paths, vmid);
    const opened = open(call, vmid, unixTarget(vnc, false));
    // VNC passwords are limited to 8 characters. Clients that do not request a generated password use the
    // ticket.
    const password = params['generate-password'] ? vncPasswords.of(vmid) : opened.ticket;
    const qmp = await services.monitor.connection(vmid);
    await qmp.execute('set_password', { protocol: 'vnc', password });
    await qmp.execute('expire_password', { protocol: 'vnc', time: `+${vncPasswordTtlSeconds}` });
    const { cert: pem } = services.certificate;
    return {
      ...opened,
      cert: pem,
      ...(keyboard ? { keyboard } : {}),
      ...(params['generate-password'] ? { password } : {}),
    };
  };
  table.on(qemuVncproxy, openScreen, { plan: ({ vmid }) => void assertScreenAvailable(vmid) });

  const serialSocket = ({ vmid, serial }: ParamsOf<typeof qemuTermproxy>): string => {
    const { properties } = readGuest(store, 'qemu', settings.node, vmid).file;
    requireRunningVm(services, vmid);
    const key =
      serial ??
      ['serial0', 'serial1', 'serial2', 'serial3'].find((candidate) => properties[candidate] === 'socket');
    if (key === undefined || properties[key] !== 'socket') {
      throw new RyokanError(
        'state',
        msg`[console.noSerialPort] VM ${vmid} has no serial console. Add a serial port (serial0: socket) and restart the VM`,
      );
    }
    return qemuRunPaths(services.paths, vmid).serial(Number(key.slice('serial'.length)));
  };
  table.on(
    qemuTermproxy,
    (params, call) => {
      const target = unixTarget(serialSocket(params), true);
      return open(call, params.vmid, target);
    },
    { plan: (params) => void serialSocket(params) },
  );

  table.on(qemuVncwebsocket, ({ vmid, port, vncticket }, call) => {
    return new RelayReply(consoles.admit(call, `/vms/${vmid}`, port, vncticket)) as never;
  });
}
