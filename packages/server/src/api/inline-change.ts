/** Short changes inside the daemon: the same undo rules as a task, and what the running guest did not take. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { hotplugProblem, type Problems } from '../guests/core/config/hotplug-result.ts';
import type { ChangeContext } from '../guests/core/guest-services.ts';
import type { Services } from '../guests/core/services.ts';
import type { UndoRecord } from '../tasks/node-db.ts';
import type { Call } from './handler-table.ts';

export interface InlineServices extends Services {
  readonly runUndos: (undos: readonly UndoRecord[]) => Promise<void>;
}

export async function withUndo(
  services: InlineServices,
  call: Call,
  work: (context: ChangeContext) => Promise<void>,
): Promise<void> {
  const undos: { name: string; args: Readonly<Record<string, string | number>> }[] = [];
  const log = (line: AnyText) => services.log.info({ user: call.user }, String(line));
  // A change that has begun is finished, also when the client has gone meanwhile.
  const context: ChangeContext = {
    log,
    warn: log,
    undo: (name, args) => void undos.push({ name, args }),
    keep: () => void undos.splice(0),
    signal: new AbortController().signal,
  };
  try {
    await work(context);
  } catch (error) {
    await services.runUndos(undos);
    throw error;
  }
}

/** The change is stored, but the caller must learn that it could not be applied to the running guest. */
export function demandHotplugged(problems: Problems): void {
  const errors = Object.entries(problems).map(([key, problem]) => [key, hotplugProblem(problem)] as const);
  if (errors.length > 0) throw new ParameterError(Object.fromEntries(errors));
}
