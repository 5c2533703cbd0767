import { setImmediate as nextTurn } from 'node:timers/promises';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it, vi } from 'vitest';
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
  expect(published.at(-1)).toEqual([0, 3]);
});

it('publishes the present configuration without waiting for a measurement', async () => {
  const dir = (storage: string, content: string) => ({ storage, type: 'dir', properties: { content } });
  let configs = [dir('local', 'backup'), dir('usb', 'iso')];
  const summary = vi.fn(async (name: string) =>
    partial<StorageSummary>({ config: configs.find(({ storage }) => storage === name) ?? {}, active: true }),
  );
  let published: readonly StorageSummary[] = [];
  const measurements = new StorageMeasurements({ configs: () => configs, summary }, (all) => {
    published = all;
  });
  await measurements.refresh();
  summary.mockClear().mockReturnValue(new Promise(() => {}));
  configs = [dir('local', 'backup'), dir('usb', 'iso,backup'), dir('nas', 'backup')];
  void measurements.followConfig();
  await nextTurn();
  expect(published.slice(1)).toMatchObject([
    { content: ['iso', 'backup'], active: true },
    { content: ['backup'], active: false },
  ]);
  expect(summary.mock.calls).toEqual([['usb'], ['nas']]);
  expect(measurements.get('nas')).toBeUndefined();
});
