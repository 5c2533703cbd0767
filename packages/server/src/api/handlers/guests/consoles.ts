/** Handlers that open VM displays, VM serial consoles and node shells. */

import { randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { nodeTermproxy, nodeVncwebsocket } from '@ryokan/api/methods/node/nodes.ts';
import { qemuTermproxy, qemuVncproxy, qemuVncwebsocket } from '@ryokan/api/methods/qemu/qemu.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConsoleTarget, unixTarget } from '../../../console/sessions.ts';
import { shellTarget } from '../../../console/shell.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import { requireRunningVm } from '../../../guests/qemu/lifecycle/power.ts';
import { qemuRunPaths } from '../../../guests/qemu/run-paths.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { RelayReply } from '../../dispatcher.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

/** Time in seconds within which the client must connect to a requested display. */
const vncPasswordTtlSeconds = 30;

/**
 * Generates VNC passwords. QEMU holds only one password per VM, so while an earlier caller may still be
 * connecting, later callers get the same password and neither is refused. Sharing it is safe, because the
 * console ticket already controls access.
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

export interface NewConsole {
  /** ACL path. */
  readonly path: string;
  /** Type and ID of the console's task. */
  readonly type: string;
  readonly id: string;
  readonly target: ConsoleTarget;
}

/** Creates a console session, along with a task that runs for as long as the console is open. */
export function openConsole(
  { consoles, tasks }: DaemonServices,
  call: Call,
  { path, type, id, target }: NewConsole,
) {
  const task = tasks.inline(type, id, call.user, () => consoles.end(session));
  const session = consoles.create(call, path, target, () => task.end('OK'));
  const { user, ticket, port } = session;
  return { user, ticket, port, upid: task.upid };
}

export function consoleHandlers(table: HandlerTable, services: DaemonServices): void {
  const { consoles, settings, store } = services;
  const vncPasswords = new VncPasswords();

  const open = (call: Call, path: string, type: string, id: string, target: ConsoleTarget) =>
    openConsole(services, call, { path, type, id, target });

  const assertScreenAvailable = (vmid: number) => {
    readGuest(store, 'qemu', settings.node, vmid);
    requireRunningVm(services, vmid);
  };
  const openScreen = async (params: ParamsOf<typeof qemuVncproxy>, call: Call) => {
    const { vmid } = params;
    assertScreenAvailable(vmid);
    const { vnc } = qemuRunPaths(services.paths, vmid);
    const opened = open(call, `/vms/${vmid}`, 'vncproxy', String(vmid), unixTarget(vnc, false));
    // VNC passwords are limited to 8 characters. Clients that do not request a generated password use the
    // ticket.
    const password = params['generate-password'] ? vncPasswords.of(vmid) : opened.ticket;
    const qmp = await services.monitor.connection(vmid);
    await qmp.execute('set_password', { protocol: 'vnc', password });
    await qmp.execute('expire_password', { protocol: 'vnc', time: `+${vncPasswordTtlSeconds}` });
    const { pem } = services.certificate;
    return { ...opened, cert: pem, ...(params['generate-password'] ? { password } : {}) };
  };
  table.on(qemuVncproxy, openScreen, { plan: ({ vmid }) => assertScreenAvailable(vmid) });

  const serialSocket = ({ vmid, serial }: ParamsOf<typeof qemuTermproxy>): string => {
    const { properties } = readGuest(store, 'qemu', settings.node, vmid).file;
    requireRunningVm(services, vmid);
    const key =
      serial ??
      ['serial0', 'serial1', 'serial2', 'serial3'].find((candidate) => properties[candidate] === 'socket');
    if (key === undefined || properties[key] !== 'socket') {
      throw new RyokanError(
        'state',
        msg(
          'console.noSerialPort',
        )`VM ${vmid} has no serial console. Add a serial port (serial0: socket) and restart the VM`,
      );
    }
    return qemuRunPaths(services.paths, vmid).serial(Number(key.slice('serial'.length)));
  };
  table.on(
    qemuTermproxy,
    (params, call) => {
      const target = unixTarget(serialSocket(params), true);
      return open(call, `/vms/${params.vmid}`, 'vncproxy', String(params.vmid), target);
    },
    { plan: (params) => void serialSocket(params) },
  );

  table.on(qemuVncwebsocket, ({ vmid, port, vncticket }, call) => {
    return new RelayReply(consoles.admit(call, `/vms/${vmid}`, port, vncticket)) as never;
  });

  const assertShellSupported = ({ cmd = 'login' }: ParamsOf<typeof nodeTermproxy>) => {
    if (cmd !== 'login')
      throw new RyokanError(
        'unsupported',
        msg('console.commandUnsupported')`'${cmd}' is not supported here. Open a shell instead (cmd=login)`,
      );
  };
  table.on(
    nodeTermproxy,
    (params, call) => {
      assertShellSupported(params);
      return open(call, `/nodes/${params.node}`, 'vncshell', '', shellTarget(call.user));
    },
    { plan: assertShellSupported },
  );

  table.on(nodeVncwebsocket, ({ node, port, vncticket }, call) => {
    return new RelayReply(consoles.admit(call, `/nodes/${node}`, port, vncticket)) as never;
  });
}
