/**
 * Permissions to see and stop tasks. Users have access to their own tasks and those of their API tokens, and
 * a token only to the tasks that it started. Sys.Audit on the node allows seeing all tasks, and Sys.Modify
 * allows stopping them.
 */

import type { Caller } from '../access/caller.ts';
import type { TaskRow } from '../tasks/tasks.ts';

/** Splits `user@realm!token` into the separate `user` and `tokenid` fields that clients expect. */
export function taskRow(row: TaskRow): TaskRow & { tokenid?: string } {
  const mark = row.user.indexOf('!');
  return mark < 0 ? row : { ...row, user: row.user.slice(0, mark), tokenid: row.user.slice(mark + 1) };
}

const isOwn = (caller: Caller, row: TaskRow): boolean =>
  row.user === caller.user || row.user.startsWith(`${caller.user}!`);

/** Returns whether the task is the caller's own or the caller has Sys.Audit on its node. */
export function maySeeTask(caller: Caller, row: TaskRow): boolean {
  return isOwn(caller, row) || caller.can(`/nodes/${row.node}`, ['Sys.Audit']);
}

/** Returns the filter that limits a task list to the tasks that the caller may see. */
export function visibleTasks(caller: Caller, node: string): { owner?: string } {
  return caller.can(`/nodes/${node}`, ['Sys.Audit']) ? {} : { owner: caller.user };
}

/** Returns whether the caller may stop the task. */
export function mayStopTask(caller: Caller, row: TaskRow): boolean {
  return isOwn(caller, row) || caller.can(`/nodes/${row.node}`, ['Sys.Modify']);
}
