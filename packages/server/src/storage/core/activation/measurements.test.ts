import { setImmediate as nextTurn } from 'node:timers/promises';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it } from 'vitest';
import type { StorageSummary } from '../manager.ts';
import { StorageMeasurements } from './measurements.ts';

it('keeps measuring the other storages while one hangs', async () => {
  const queried: string[] = [];
  const configs = () => ['hung', 'local'].map((storage) => ({ storage, type: 'dir', properties: {} }));
  const summary = (name: string) =>
    new Promise<StorageSummary>((resolve) => {
      queried.push(name);
      if (name === 'local') resolve(partial<StorageSummary>({ used: queried.length }));
    });
  const published: number[][] = [];
  const measurements = new StorageMeasurements({ configs, summary }, (all) =>
    published.push(all.map(({ used }) => used)),
  );
  for (let round = 0; round < 2; round++) {
    void measurements.refresh();
    await nextTurn();
  }
  expect(queried).toEqual(['hung', 'local', 'local']);
  expect(published).toEqual([[2], [3]]);
});
