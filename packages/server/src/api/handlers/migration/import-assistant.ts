/** Handlers of the import assistant. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  importEnqueue,
  importForget,
  importIdentify,
  importPause,
  importPlan,
  importQueue,
  importResume,
  importRevert,
  importRun,
  importScreenshot,
  importSourceGuests,
  importSourceList,
  importSourceRemove,
  importSourceSet,
} from '@ryokan/api/methods/migration/import-assistant.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { guestControl } from '../../../import/assistant/guest-control.ts';
import type { JobEnvironment } from '../../../import/assistant/job.ts';
import { describePlan, planImport } from '../../../import/assistant/plan.ts';
import { rehearsalScreenshot, requireEntry } from '../../../import/assistant/queue.ts';
import {
  describeQueue,
  enqueue,
  forgetEntry,
  pauseEntry,
  resumeEntry,
  revertEntry,
} from '../../../import/assistant/requests.ts';
import { assertPending, runEntry } from '../../../import/assistant/run.ts';
import { startDueImports } from '../../../import/assistant/scheduler.ts';
import {
  listSources,
  removeSource,
  requireSourceType,
  saveSource,
  withSource,
} from '../../../import/assistant/sources.ts';
import { printable } from '../../../import/assistant/translate.ts';
import type { Services } from '../../../node/services.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { createCall } from '../../call.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { authorizePoolUse } from '../../policy/pool-access.ts';

export function importAssistantHandlers(table: HandlerTable, services: Services): void {
  sourceHandlers(table, services);
  queueHandlers(table, services);
}

function sourceHandlers(table: HandlerTable, services: Services): void {
  table.on(
    importIdentify,
    async (params, { signal }) =>
      (await requireSourceType(params.type).identify?.(params, { services, signal })) ?? {},
  );
  table.on(importSourceList, () => listSources(services));
  table.on(importSourceSet, async ({ node: _node, source, ...settings }, call) => {
    if (settings.path !== undefined && !call.isRoot)
      throw new RyokanError(
        'forbidden',
        msg`[access.rootHostPath] only root can use a path of the node as '${'path'}'`,
      );
    await saveSource(services, source, settings, call);
    return null;
  });
  table.on(importSourceRemove, async ({ source }, call) => {
    await removeSource(services, source, call.user);
    return null;
  });
  table.on(importSourceGuests, async (params, call) => {
    const guests = await withSource(services, params.source, call.signal, (source) => source.list());
    return guests.map(({ id, name, type, power, host, size }) => ({
      guest: id,
      name: printable(name),
      type,
      power,
      host,
      size,
    }));
  });
  table.on(importPlan, async (params, caller) => {
    authorizePoolUse(services, caller, params.pool);
    const plans = await withSource(services, params.source, caller.signal, (source) =>
      planImport({ services, caller, source, sourceId: params.source, targets: params }, params),
    );
    return plans.map(describePlan);
  });
}

function queueHandlers(table: HandlerTable, services: Services): void {
  const { paths, log } = services;
  /** The request has taken effect, so a task that cannot start yet is left to the scheduler. */
  const startNow = () =>
    startDueImports(services).catch((err: unknown) => log.warn({ err }, 'an import could not be started'));
  table.on(importQueue, () => describeQueue(services));
  table.on(importEnqueue, async ({ node: _node, ...request }, caller) => {
    authorizePoolUse(services, caller, request.pool);
    const ids = await withSource(services, request.source, caller.signal, (source) =>
      enqueue({ services, caller, source }, request),
    );
    await startNow();
    return ids;
  });
  table.on(importScreenshot, async ({ id }) => {
    const path = rehearsalScreenshot(paths, requireEntry(paths, id).id);
    return existsSync(path) ? { screenshot: await readFile(path, 'base64') } : {};
  });
  table.on(importPause, async ({ id }) => {
    await pauseEntry(services, id);
    return null;
  });
  table.on(importResume, async ({ id }, call) => {
    await resumeEntry(services, call, id);
    await startNow();
    return null;
  });
  table.on(importRevert, async ({ id, confirm = false }, call) => {
    await revertEntry(services, call, id, confirm);
    await startNow();
    return null;
  });
  table.on(importForget, async ({ id, force = false }, call) => {
    await forgetEntry(services, call, id, force);
    return null;
  });
  table.onTask(importRun, {
    check: ({ id }) => assertPending(requireEntry(paths, id)),
    run: ({ id }, task) => runEntry(environmentOf(services, task), id),
  });
}

const environmentOf = (services: Services, task: TaskContext): JobEnvironment => ({
  services,
  task,
  caller: createCall(services, { user: task.user, remote: 'local', source: task }),
  // Only root may lock a guest. The plan and the request for a revert have checked the user's privileges.
  guests: guestControl(
    services,
    clusterClient(services, { signal: task.signal, pollMs: 250, sendsSteps: true }),
  ),
  connect: (source, signal, work) => withSource(services, source, signal, work),
});
