/** Handlers that open container consoles, either as a terminal or rendered for VNC clients. */

import type { ParamsOf } from '@ryokan/api/method.ts';
import { lxcTermproxy, lxcVncproxy, lxcVncwebsocket } from '@ryokan/api/methods/lxc/lxc-consoles.ts';
import type { ConsoleTarget } from '../../../console/session.ts';
import { programTarget } from '../../../console/shell.ts';
import { assertConsoleFontInstalled, vncTarget } from '../../../console/vnc-target.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import { consoleModeOf } from '../../../guests/lxc/application/kind.ts';
import { lxcContainerArgs, requireRunningContainer } from '../../../guests/lxc/lifecycle/power.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { RelayReply } from '../../dispatcher.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { openConsole } from '../../open-console.ts';

/** Default screen size in pixels, which fits 100 columns and 30 rows. */
const defaultSize = { width: 800, height: 480 };

export function lxcConsoleHandlers(table: HandlerTable, services: DaemonServices): void {
  const { certificate, consoles, log, settings, store } = services;
  const requireRunningConfig = (vmid: number) => {
    const { properties } = readGuest(store, 'lxc', settings.node, vmid).file;
    requireRunningContainer(services, vmid);
    return properties;
  };
  const terminalOf = (vmid: number) => {
    const cmode = consoleModeOf(requireRunningConfig(vmid));
    return programTarget(...consoleProgram(cmode, lxcContainerArgs(services, vmid)));
  };
  const open = (call: Call, vmid: number, target: ConsoleTarget) =>
    openConsole(services, call, { path: `/vms/${vmid}`, type: 'vncproxy', id: String(vmid), target });

  table.on(lxcTermproxy, ({ vmid }, call) => open(call, vmid, terminalOf(vmid)), {
    plan: ({ vmid }) => void requireRunningConfig(vmid),
  });

  const assertScreenAvailable = ({ vmid }: ParamsOf<typeof lxcVncproxy>) => {
    requireRunningConfig(vmid);
    assertConsoleFontInstalled();
  };
  table.on(
    lxcVncproxy,
    (params, call) => {
      assertScreenAvailable(params);
      const { vmid, width = defaultSize.width, height = defaultSize.height } = params;
      const name = `CT ${vmid} - ${requireRunningConfig(vmid).hostname ?? `CT${vmid}`}`;
      const target = vncTarget(terminalOf(vmid), { name, width, height }, log);
      return { ...open(call, vmid, target), cert: certificate.cert };
    },
    { plan: assertScreenAvailable },
  );

  table.on(lxcVncwebsocket, ({ vmid, port, vncticket }, call) => {
    return new RelayReply(consoles.admit(call, `/vms/${vmid}`, port, vncticket)) as never;
  });
}

/** Returns the program and arguments for a console, based on the `cmode` option. */
function consoleProgram(cmode: string | undefined, name: readonly string[]): [string, string[]] {
  if (cmode === 'shell') return ['lxc-attach', [...name, '--clear-env']];
  // Disable the escape key. Users leave the console by closing the window.
  const terminal = cmode === 'console' ? ['--tty', '0'] : [];
  return ['lxc-console', [...name, '--escape=-1', ...terminal]];
}
