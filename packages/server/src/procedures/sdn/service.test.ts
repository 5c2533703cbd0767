import { expect, test, vi } from 'vitest';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { testServices } from '../../node/testing/services.ts';
import { onceSdnIsUsed } from './service.ts';

test('starts the SDN rounds with the first apply, and only once', async () => {
  const services = testServices();
  const stopRounds = vi.fn(async () => {});
  const start = vi.fn(() => stopRounds);
  const stop = onceSdnIsUsed(services, start);
  expect(start).not.toHaveBeenCalled();
  for (const version of [1, 2]) {
    const write = { path: catalog.sdnRunning.path(), text: JSON.stringify({ version }) };
    await services.store.commit([], [write], { author: 'test' });
    await vi.waitFor(() => expect(start).toHaveBeenCalledOnce());
  }
  await stop();
  expect(stopRounds).toHaveBeenCalledOnce();
});
