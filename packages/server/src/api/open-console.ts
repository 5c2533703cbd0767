/** Opens a console session for the guest and node console handlers. */

import type { ConsoleTarget } from '../console/session.ts';
import type { DaemonServices } from './daemon-services.ts';
import type { Call } from './handler-table.ts';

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
