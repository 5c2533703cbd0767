import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { TaskRow } from '../tasks/tasks.ts';
import { EventHub, taskEvent } from './events.ts';
import { NodeFeed, type PeerUpdate, peerUpdateIntervalMs } from './node-feed.ts';
import type { ResourceRow } from './resource-row.ts';

const rows = new Map<string, ResourceRow>();
const events = new EventHub();
const guest = (vmid: number, node = 'one'): ResourceRow => ({ id: `qemu/${vmid}`, type: 'qemu', vmid, node });
const change = (row: ResourceRow) =>
  events.publish({ type: 'resource', dataFor: () => undefined, resource: row });
const feed = new NodeFeed({
  node: 'one',
  events,
  resources: {
    own: () => [...rows.values()].filter(({ node }) => node === 'one'),
    get: (id) => rows.get(id),
  },
  recentTasks: () => [],
});

function listen() {
  const updates: PeerUpdate[] = [];
  const end = new AbortController();
  const ended = feed.stream()((text) => updates.push(JSON.parse(text.slice('data: '.length))), end.signal);
  return { news: updates, ended, end: () => end.abort() };
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('sends a full snapshot first and then only changes', async () => {
  for (const row of [guest(100), guest(101), guest(200, 'two')]) rows.set(row.id, row);
  const listener = listen();
  expect(listener.news).toEqual([{ all: true, rows: [guest(100), guest(101)], removed: [], tasks: [] }]);
  const busy = { ...guest(100), cpu: 0.5 };
  rows.set(busy.id, busy);
  change(busy);
  change(busy);
  change(guest(200, 'two'));
  rows.delete('qemu/101');
  change(guest(101));
  const task = { upid: 'UPID', node: 'one' } as TaskRow;
  events.publish({ ...taskEvent(task), task });
  vi.advanceTimersByTime(peerUpdateIntervalMs);
  expect(listener.news[1]).toEqual({ rows: [busy], removed: ['qemu/101'], tasks: [task] });
  vi.advanceTimersByTime(peerUpdateIntervalMs);
  expect(listener.news[2]).toEqual({ rows: [], removed: [], tasks: [] });
  listener.end();
  await listener.ended;
  expect(events.active).toBe(false);
  vi.advanceTimersByTime(peerUpdateIntervalMs);
  expect(listener.news).toHaveLength(3);
});
