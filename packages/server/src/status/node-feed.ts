/**
 * What this node tells the others of itself, over one long-lived stream to each: its rows of /cluster/resources and its
 * tasks. All of it first, then twice a second what has changed; a message without a change says that the node is well. A
 * listener that reads slowly is cut off by the gateway and begins anew, so that it holds up nobody.
 */

import type { StreamSource } from '../api/reply.ts';
import { guarded } from '../host/unexpected-errors.ts';
import type { TaskRow } from '../tasks/tasks.ts';
import type { EventHub, LiveEvent } from './events.ts';
import type { ResourceRow, ResourceTable } from './resources.ts';

export interface NodeNews {
  /** These are all rows that there are. */
  readonly all?: true;
  readonly rows: readonly ResourceRow[];
  /** Ids of rows that are gone. */
  readonly removed: readonly string[];
  readonly tasks: readonly TaskRow[];
}

/** Milliseconds between two messages. */
export const newsEvery = 500;
/** Tasks that a new listener is told of. */
const recentTasks = 50;

export interface NodeFeedParts {
  readonly node: string;
  readonly events: EventHub;
  readonly resources: Pick<ResourceTable, 'own' | 'get'>;
  readonly recentTasks: (limit: number) => readonly TaskRow[];
}

export class NodeFeed {
  private readonly listeners = new Set<(text: string) => void>();
  /** Ids of rows, and tasks by UPID, that have changed since the last message. */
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

  /** Collects changes as long as somebody listens. */
  private begin(): () => void {
    const leave = this.parts.events.subscribe((event) => this.collect(event));
    const timer = setInterval(
      guarded('the streams to other nodes', () => this.tell()),
      newsEvery,
    );
    return () => {
      leave();
      clearInterval(timer);
      this.changed.clear();
      this.tasks.clear();
      this.stop = undefined;
    };
  }

  private collect({ resource, task }: LiveEvent): void {
    if (resource?.node === this.parts.node) this.changed.add(resource.id);
    if (task) this.tasks.set(task.upid, task);
  }

  /** One text for all. */
  private tell(): void {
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

const messageOf = (news: NodeNews): string => `data: ${JSON.stringify(news)}\n\n`;
