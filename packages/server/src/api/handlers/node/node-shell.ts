/** Handlers that open a shell on the node. */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { nodeTermproxy, nodeVncwebsocket } from '@ryokan/api/methods/node/nodes.ts';
import { msg } from '@ryokan/api/text.ts';
import { shellTarget } from '../../../console/shell.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { RelayReply } from '../../dispatcher.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { openConsole } from '../../open-console.ts';

export function nodeShellHandlers(table: HandlerTable, services: DaemonServices): void {
  const { consoles } = services;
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
      return openConsole(services, call, {
        path: `/nodes/${params.node}`,
        type: 'vncshell',
        id: '',
        target: shellTarget(call.user),
      });
    },
    { plan: assertShellSupported },
  );

  table.on(nodeVncwebsocket, ({ node, port, vncticket }, call) => {
    return new RelayReply(consoles.admit(call, `/nodes/${node}`, port, vncticket)) as never;
  });
}
