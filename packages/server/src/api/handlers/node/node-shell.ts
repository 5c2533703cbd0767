/** Handlers that open a shell on the node, for a terminal, a VNC client or a SPICE viewer. */

import { randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  nodeSpiceshell,
  nodeTermproxy,
  nodeVncshell,
  nodeVncwebsocket,
} from '@ryokan/api/methods/node/nodes.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import type { ConsoleTarget } from '../../../console/session.ts';
import { programTarget, shellTarget } from '../../../console/shell.ts';
import { SpiceTerminal } from '../../../console/spice-terminal.ts';
import { assertConsoleFontInstalled, vncTarget } from '../../../console/vnc-target.ts';
import { installedPath } from '../../../host/install-layout.ts';
import { assertManagesPackages } from '../../../procedures/updates/apt.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { RelayReply } from '../../dispatcher.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { openConsole } from '../../open-console.ts';
import { viewerFields } from '../qemu/spice.ts';

type ShellParams = ParamsOf<typeof nodeTermproxy>;

/** Default screen size in pixels, which fits 100 columns and 30 rows. */
const defaultSize = { width: 800, height: 480 };

const titleOf = (node: string): string => `Shell on '${node}'`;

function terminalOf(services: DaemonServices, { cmd = 'login' }: ShellParams, call: Call): ConsoleTarget {
  if (cmd === 'login') return shellTarget(call.user);
  // Both commands end in a root shell without a login.
  if (!call.isRoot)
    throw new RyokanError('forbidden', msg`[access.rootOnly] Permission check failed (user != root@pam)`);
  if (cmd === 'ceph_install')
    throw new RyokanError(
      'unsupported',
      msg`[console.noCephInstall] this shell cannot install Ceph. Use the Ceph page, or run 'pveceph install'`,
    );
  assertManagesPackages(services);
  const args = [installedPath('ryokan.js'), 'upgrade-shell', '--data', services.paths.root];
  return programTarget(process.execPath, args);
}

/** Like `terminalOf`, for a terminal that the node renders as a picture. */
function renderedTerminalOf(services: DaemonServices, params: ShellParams, call: Call): ConsoleTarget {
  const terminal = terminalOf(services, params, call);
  assertConsoleFontInstalled();
  return terminal;
}

export function nodeShellHandlers(table: HandlerTable, services: DaemonServices): void {
  const { certificate, consoles, log, store, tasks } = services;
  const open = (call: Call, node: string, target: ConsoleTarget) =>
    openConsole(services, call, { path: `/nodes/${node}`, type: 'vncshell', id: '', target });
  const plan = (params: ShellParams, call: Call) => void renderedTerminalOf(services, params, call);

  table.on(nodeTermproxy, (params, call) => open(call, params.node, terminalOf(services, params, call)), {
    plan: (params, call) => void terminalOf(services, params, call),
  });

  table.on(
    nodeVncshell,
    (params, call) => {
      const { node, width = defaultSize.width, height = defaultSize.height } = params;
      const target = vncTarget(
        renderedTerminalOf(services, params, call),
        { name: titleOf(node), width, height },
        log,
      );
      return { ...open(call, node, target), cert: certificate.cert };
    },
    { plan },
  );

  table.on(
    nodeSpiceshell,
    (params, call) => {
      const { node, proxy } = params;
      const terminal = renderedTerminalOf(services, params, call);
      const title = titleOf(node);
      const password = randomBytes(18).toString('base64url');
      const spiceLayout = datacenterOption(store, 'keyboard') === 'ja' ? 'ja' : 'en-us';
      const task = tasks.inline('spiceshell', '', call.user, () => target.close());
      const target: SpiceTerminal = new SpiceTerminal({
        terminal,
        settings: { ...defaultSize, name: title, password, spiceLayout },
        log,
        onEnd: () => task.end('OK'),
      });
      const host = consoles.spice.make(call, 0, node, target);
      return viewerFields(services, { title, host, password, proxy });
    },
    { plan },
  );

  table.on(nodeVncwebsocket, ({ node, port, vncticket }, call) => {
    return new RelayReply(consoles.admit(call, `/nodes/${node}`, port, vncticket)) as never;
  });
}
