/**
 * Streams this node's /cluster/resources rows and tasks to the other nodes, over one long-lived stream per
 * peer. A stream starts with a full snapshot, followed by changes twice per second. An empty update serves as
 * a heartbeat. The gateway disconnects a slow reader, so that it cannot block the other readers. That reader
 * then starts over.
 */

import { formatServerEvent } from '@ryokan/api/server-events.ts';
import { every } from '../host/every.ts';
import type { StreamSource } from '../host/ipc/stream-source.ts';
import { guarded } from '../host/unexpected-errors.ts';
import type { TaskRow } from '../tasks/tasks.ts';
import type { EventHub, LiveEvent } from './events.ts';
import type { ResourceRow } from './resource-row.ts';
import type { ResourceTable } from './resources.ts';

export interface PeerUpdate {
  /** True if this message is a full snapshot. */
  readonly all?: true;
  readonly rows: readonly ResourceRow[];
  /** IDs of the removed rows. */
  readonly removed: readonly string[];
  readonly tasks: readonly TaskRow[];
}

/** Interval between messages in ms. */
export const peerUpdateIntervalMs = 500;
/** Number of recent tasks included in the initial snapshot. */
const recentTasks = 50;

export interface NodeFeedParts {
  readonly node: string;
  readonly events: EventHub;
  readonly resources: Pick<ResourceTable, 'own' | 'get'>;
  readonly recentTasks: (limit: number) => readonly TaskRow[];
}

export class NodeFeed {
  private readonly listeners = new Set<(text: string) => void>();
  /** Row IDs and tasks (by UPID) that have changed since the last message. */
  private readonly changed = new Set<string>();
  private readonly tasks = new Map<string, TaskRow>();
  private stop: (() => void) | undefined;

  constructor(private readonly parts: NodeFeedParts) {}

  stream(): StreamSource {
    return (send, signal) =>
      new Promise<void>((resolve) => {
        if (signal.aborted) return resolve();
        const listener = guarded('the stream to another node', send, () => end());
        const end = () => {
          this.listeners.delete(listener);
          if (this.listeners.size === 0) this.stop?.();
          resolve();
        };
        signal.addEventListener('abort', end, { once: true });
        const { resources, recentTasks: tasks } = this.parts;
        listener(messageOf({ all: true, rows: resources.own(), removed: [], tasks: tasks(recentTasks) }));
        this.listeners.add(listener);
        this.stop ??= this.begin();
      });
  }

  /**
   * Starts collecting and broadcasting changes. Returns a function that stops it, which is called when the
   * last listener leaves.
   */
  private begin(): () => void {
    const unsubscribe = this.parts.events.subscribe((event) => this.collect(event));
    const timer = every('the streams to other nodes', peerUpdateIntervalMs, () => this.broadcast());
    return () => {
      unsubscribe();
      void timer.stop();
      this.changed.clear();
      this.tasks.clear();
      this.stop = undefined;
    };
  }

  private collect({ resource, task }: LiveEvent): void {
    if (resource?.node === this.parts.node) this.changed.add(resource.id);
    if (task) this.tasks.set(task.upid, task);
  }

  /** Serializes the pending changes once and sends them to all listeners. */
  private broadcast(): void {
    const { node, resources } = this.parts;
    const rows: ResourceRow[] = [];
    const removed: string[] = [];
    for (const id of this.changed) {
      const row = resources.get(id);
      if (row?.node === node) rows.push(row);
      else removed.push(id);
    }
    const text = messageOf({ rows, removed, tasks: [...this.tasks.values()] });
    this.changed.clear();
    this.tasks.clear();
    for (const listener of this.listeners) listener(text);
  }
}

const messageOf = (update: PeerUpdate): string => formatServerEvent(undefined, update);
