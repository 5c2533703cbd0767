/** Handlers for this node's task list, task status and task logs. */

import { forbidden, ParameterError } from '@ryokan/api/errors.ts';
import { nodeNetworkApply } from '@ryokan/api/methods/network/node-network-trial.ts';
import { taskIndex, taskList, taskLog, taskStatus, taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { ImplicitConfirmation } from '../../../network/host/trial/implicit-confirm.ts';
import { maySeeTask, mayStopTask, taskRow, visibleTasks } from '../../../status/task-access.ts';
import type { TaskRow } from '../../../tasks/tasks.ts';
import { withTimeLimit } from '../../../util/timeout.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import { TextReply } from '../../dispatcher.ts';
import { type Call, type HandlerTable, Reply } from '../../handler-table.ts';

export function taskHandlers(table: HandlerTable, services: DaemonServices): void {
  const { tasks, settings } = services;
  const confirmation = new ImplicitConfirmation(services);
  const find = (upid: string, call: Call): TaskRow => {
    const row = tasks.get(upid);
    if (!row) throw new ParameterError({ upid: msg`[task.unknown] no such task` });
    if (!maySeeTask(call, row)) {
      throw forbidden(`/nodes/${row.node}`, ['Sys.Audit']);
    }
    return row;
  };
  const afterWait = async (row: TaskRow, call: Call): Promise<TaskRow> => {
    if (!call.waitMs || row.endtime !== undefined) return row;
    await tasks.wait(row.upid, withTimeLimit(call.signal, call.waitMs)).catch(() => {});
    // The caller may have lost its access meanwhile. Its next request then gets the reason.
    return call.isLoggedIn() ? find(row.upid, call) : row;
  };
  table.on(taskList, (params, call) => {
    const { userfilter, statusfilter, node: _node, ...filter } = params;
    const { rows, total } = tasks.list({
      ...filter,
      withJobs: true,
      ...(userfilter === undefined ? {} : { user: userfilter }),
      ...(statusfilter === undefined ? {} : { statusfilter: splitList(statusfilter) }),
      ...visibleTasks(call, settings.node),
    });
    const data = rows.map((row) => ({
      ...taskRow(row),
      ...(row.endtime === undefined ? { status: 'RUNNING' } : {}),
    }));
    return new Reply(data, total > 0 ? { total } : {});
  });
  table.on(taskIndex, ({ upid }, call) => {
    find(upid, call);
    return childrenOf(taskIndex, 'name');
  });
  table.on(taskStatus, async ({ upid }, call) => {
    const found = find(upid, call);
    // A network change ends only after the responses to several polls have arrived.
    const needsPolls = found.type === nodeNetworkApply.task?.type;
    const { endtime, status, ...row } = taskRow(needsPolls ? found : await afterWait(found, call));
    if (endtime !== undefined) return { ...row, status: 'stopped' as const, exitstatus: status };
    const close = needsPolls && (await confirmation.recordPoll(call));
    return new Reply({ ...row, status: 'running' }, {}, close ? { close } : undefined);
  });
  table.on(taskLog, async ({ upid, start = 0, limit = 50, download, texts }, call) => {
    find(upid, call);
    const { lines, total } = await tasks.log(upid, download ? 0 : start, download ? 0 : limit);
    if (download) {
      const left = total - lines.length;
      const note =
        left > 0 ? `[${left} more lines. The complete log is in the folder log/tasks on the node]\n` : '';
      return new TextReply(`${lines.join('\n')}\n${note}`, `task-${upid}.log`) as never;
    }
    const known = texts ? await tasks.logTexts(upid) : undefined;
    const data = lines.map((t, i) => {
      const text = known?.get(t);
      return { n: start + i + 1, t, ...(text ? { texts: { t: text } } : {}) };
    });
    return new Reply(data.length > 0 ? data : [{ n: 1, t: 'no content' }], { total });
  });
  table.on(taskStop, async ({ upid }, call) => {
    const row = find(upid, call);
    if (!mayStopTask(call, row)) call.authorize(`/nodes/${row.node}`, ['Sys.Modify']);
    await tasks.stop(upid);
    return null;
  });
}
