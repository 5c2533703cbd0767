/**
 * Permissions to see and stop tasks. Users have access to their own tasks and those of their API tokens, and
 * a token only to the tasks that it started. Sys.Audit on the node allows seeing all tasks, and Sys.Modify
 * allows stopping them.
 */

import type { Call } from '../api/handler-table.ts';
import type { TaskRow } from '../tasks/tasks.ts';

/** Splits `user@realm!token` into the separate `user` and `tokenid` fields that clients expect. */
export function taskRow(row: TaskRow): TaskRow & { tokenid?: string } {
  const mark = row.user.indexOf('!');
  return mark < 0 ? row : { ...row, user: row.user.slice(0, mark), tokenid: row.user.slice(mark + 1) };
}

const isOwn = (call: Call, row: TaskRow): boolean =>
  row.user === call.user || row.user.startsWith(`${call.user}!`);

/** Returns whether the task is the caller's own or the caller has Sys.Audit on its node. */
export function maySeeTask(call: Call, row: TaskRow): boolean {
  return isOwn(call, row) || call.can(`/nodes/${row.node}`, ['Sys.Audit']);
}

/** Returns the filter that limits a task list to the tasks that the caller may see. */
export function visibleTasks(call: Call, node: string): { owner?: string } {
  return call.can(`/nodes/${node}`, ['Sys.Audit']) ? {} : { owner: call.user };
}

/** Returns whether the caller may stop the task. */
export function mayStopTask(call: Call, row: TaskRow): boolean {
  return isOwn(call, row) || call.can(`/nodes/${row.node}`, ['Sys.Modify']);
}
