import { RyokanError } from '@ryokan/api/errors.ts';
import { describe, expect, test } from 'vitest';
import { updateEntry } from './queue.ts';
import { maxAttempts, startDueImports } from './scheduler.ts';
import { failAt, useImportWorld, world } from './testing/current-world.fixture.ts';

useImportWorld();

describe('the scheduler', () => {
  test('tries a wrong password neither again nor for the next guest', async () => {
    const [first, second] = [await world.enqueue(), await world.enqueue({ guest: ['121'] })];
    await world.run(first, failAt('before shutdown', new RyokanError('failed', 'wrong password')));
    await startDueImports(world.services);
    expect([world.entry(first).state, world.entry(second).state, world.tasks.size]).toEqual([
      'failed',
      'paused',
      0,
    ]);
  });

  test('runs one entry of a source at a time, continues it after a restart, and gives up eventually', async () => {
    const [first, second] = [await world.enqueue(), await world.enqueue({ guest: ['121'] })];
    await startDueImports(world.services);
    await startDueImports(world.services);
    expect(world.tasks.size).toBe(1);
    await updateEntry(world.services, first, () => ({ state: 'running', attempts: maxAttempts - 1 }));
    for (const upid of ['UPID:1', 'UPID:2']) {
      world.tasks.set(upid, { endtime: 1, status: 'interrupted by signal' });
      await startDueImports(world.services);
    }
    expect(world.entry(first)).toMatchObject({ upid: 'UPID:2', state: 'failed' });
    expect(world.entry(second).state).toBe('paused');
  });
});
