/** Row types and helpers for the resource and task lists that live events keep current. */

import { type GuestState, type PowerState, powerState } from '@ryokan/api/guest-actions.ts';
import type { Resource as ResourceSchema, TaskListRow } from '@ryokan/api/schema/resource.ts';
import type { Static } from '@ryokan/api/schema/types.ts';
import { taskOutcome } from '@ryokan/api/schema/upid.ts';

export type Resource = Static<typeof ResourceSchema>;
export type Task = Static<typeof TaskListRow>;
export type ResourceChange = Resource | { readonly id: string; readonly removed: 1 };

export interface Guest extends Resource {
  readonly type: 'qemu' | 'lxc';
  readonly vmid: number;
  readonly node: string;
}

export function isGuest(row: Resource): row is Guest {
  return (row.type === 'qemu' || row.type === 'lxc') && row.vmid !== undefined && row.node !== undefined;
}

export function guestState(guest: Resource): GuestState {
  return {
    status: guest.status ?? 'unknown',
    ...(guest.lock ? { lock: guest.lock } : {}),
    ...(guest.template ? { template: 1 } : {}),
  };
}

export type Condition =
  | PowerState
  | 'frozen'
  | 'template'
  | 'online'
  | 'offline'
  | 'available'
  | 'unavailable'
  | 'error'
  | 'failed';

const haFailures = { error: 'state.failed.error', recovery: 'state.failed.recovery' } as const;

/** Returns the translation key that explains why HA cannot run a guest, or undefined if it can. */
export const haFailure = ({ hastate }: Resource) =>
  hastate === 'error' || hastate === 'recovery' ? haFailures[hastate] : undefined;

/** Returns whether a guest has failed, is frozen, reports a problem, or is in an unknown state. */
export const needsAttention = (guest: Resource): boolean =>
  guest.warning !== undefined || ['error', 'failed', 'frozen', 'unknown'].includes(condition(guest));

export const hasFailed = (guest: Resource): boolean => ['error', 'failed'].includes(condition(guest));

/** Returns the state that the row's status icon shows. */
export function condition(row: Resource): Condition {
  if (row.error) return 'error';
  if (haFailure(row)) return 'failed';
  if (row['ha-frozen']) return 'frozen';
  if (row.type === 'node')
    return row.status === 'online' ? 'online' : row.status === 'offline' ? 'offline' : 'unknown';
  if (row.type === 'storage')
    return row.status === 'available' ? 'available' : row.status ? 'unavailable' : 'unknown';
  if (isGuest(row)) return row.template ? 'template' : powerState(guestState(row));
  return 'available';
}

const offlineReasons = {
  clock: 'node.offline.clock',
  refused: 'node.offline.refused',
  silent: 'node.offline.silent',
  stopped: 'node.offline.stopped',
  stranger: 'node.offline.stranger',
} as const;

/** Returns the translation key that explains why a node is offline, or undefined if the reason is unknown. */
export const offlineReason = ({ reason }: Resource) =>
  reason === undefined ? undefined : offlineReasons[reason];

/** Returns the URL path of the resource's page. */
export function pathOf(row: Resource): string {
  switch (row.type) {
    case 'node':
      return `/node/${row.node}`;
    case 'storage':
      return `/storage/${row.node}/${row.storage}`;
    case 'qemu':
    case 'lxc':
      return `/${row.type}/${row.vmid}`;
    default:
      return '/datacenter';
  }
}

/**
 * Returns the one spelling of a guest: `VM 100 (web-1)`, or `CT 200` if it has no name. The API names an
 * unnamed VM `VM 100`, and that name is not repeated in parentheses.
 */
export function guestDisplayName(guest: {
  readonly type: Guest['type'];
  readonly vmid: number;
  readonly name?: string | undefined;
  readonly 'display-name'?: string | undefined;
}): string {
  const number = `${guest.type === 'lxc' ? 'CT' : 'VM'} ${guest.vmid}`;
  const name = guest['display-name'] ?? guest.name;
  return name && name !== number ? `${number} (${name})` : number;
}

/** Returns the display name of a resource. */
export function labelOf(row: Resource): string {
  if (isGuest(row)) return guestDisplayName(row);
  return row.storage ?? row.node ?? row.name ?? row.id;
}

/** Returns the texts by which a search finds a resource. A display name does not hide the name. */
export const searchTextsOf = (row: Resource) => [labelOf(row), row.name, row.tags, row.pool];

export function tagsOf(row: { readonly tags?: string | undefined }): string[] {
  return (row.tags ?? '').split(/[;,\s]+/).filter(Boolean);
}

export type Outcome = 'running' | 'ok' | 'warning' | 'failed' | 'unknown';

/** Returns the outcome of a task from its row in the task list. */
export function outcome(task: Pick<Task, 'endtime' | 'status'>): Outcome {
  if (task.endtime === undefined) return 'running';
  return task.status === undefined || task.status === 'unknown' ? 'unknown' : taskOutcome(task.status);
}
