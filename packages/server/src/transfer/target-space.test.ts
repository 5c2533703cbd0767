import { expect, it } from 'vitest';
import { targetMustWait } from './target-space.ts';
import type { Arrival } from './target-task.ts';

it('pauses while any target storage is nearly full and logs each state change once', async () => {
  const told: string[] = [];
  const full = new Set<string>();
  const asked: string[] = [];
  const sender = { task: { log: (line: unknown) => void told.push(String(line)) } } as unknown as Arrival;
  const mustWait = targetMustWait(sender, ['pool', 'pool', 'local'], async (storage) => {
    asked.push(storage);
    return full.has(storage) ? { 'nearly-full': 1 } : {};
  });
  expect(await mustWait()).toBe(false);
  expect(asked).toEqual(['pool', 'local']);
  full.add('pool');
  expect([await mustWait(), await mustWait()]).toEqual([true, true]);
  full.clear();
  expect(await mustWait()).toBe(false);
  expect(told).toEqual([
    expect.stringMatching(/^Paused: storage 'pool' is almost full/),
    expect.stringMatching(/^Continuing: storage 'pool'/),
  ]);
});
