/**
 * Helpers for short changes that run in the daemon instead of a task. They provide the same undo handling as
 * a task and report hotplug failures.
 */

import { ParameterError } from '@ryokan/api/errors.ts';
import { type AnyText, withTexts } from '@ryokan/api/text.ts';
import { type HotplugProblems, hotplugProblem } from '../guests/core/config/hotplug-result.ts';
import type { ChangeContext } from '../guests/core/guest-services.ts';
import type { Services } from '../node/services.ts';
import type { UndoRecord } from '../tasks/undo.ts';
import { type Call, Reply } from './handler-table.ts';

export interface InlineServices extends Services {
  readonly runUndos: (undos: readonly UndoRecord[]) => Promise<void>;
}

/** Resolves to the response of the change. There is no task log, so the response and the cluster log carry the warnings. */
export async function withUndo(
  services: InlineServices,
  call: Call,
  work: (context: ChangeContext) => Promise<void>,
): Promise<Reply | null> {
  const warnings: AnyText[] = [];
  const undos: { name: string; args: Readonly<Record<string, string | number>> }[] = [];
  const log = (line: AnyText) => services.log.info({ user: call.user }, String(line));
  // The signal is never aborted, so that a change runs to completion even if the client disconnects.
  const context: ChangeContext = {
    user: call.user,
    log,
    warn(line) {
      log(line);
      warnings.push(line);
      services.clusterLog.add(call.user, String(line), 'warning');
    },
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
  return warnings.length > 0 ? new Reply(null, withTexts({ warnings })) : null;
}

/**
 * Throws if any change could not be hotplugged. The config is already saved, but the caller must be told that
 * the running guest was not updated.
 */
export function assertHotplugged(problems: HotplugProblems): void {
  const errors = Object.entries(problems).map(([key, problem]) => [key, hotplugProblem(problem)] as const);
  if (errors.length > 0) throw new ParameterError(Object.fromEntries(errors));
}
