import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { StorageSummary } from '../manager.ts';
import { PageQueries } from './page-queries.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Each query of the returned storage waits until the test calls its entry in `responses`. */
function silentStorage(type: string) {
  const config = { storage: 'a', type, properties: {} };
  const responses: (() => void)[] = [];
  const summary = () =>
    new Promise<StorageSummary>((resolve) =>
      responses.push(() => resolve({ config, active: true } as StorageSummary)),
    );
  return { responses, pages: new PageQueries({ config: () => config, summary }) };
}

async function resultAfter<T>(ms: number, work: Promise<T>): Promise<T | string> {
  const settled = work.catch((error: Error) => error.message);
  await vi.advanceTimersByTimeAsync(ms);
  return Promise.race([settled, 'pending']);
}

it('reports a silent Ceph storage as offline after 4 s, then at once, with a single query', async () => {
  const { pages, responses } = silentStorage('rbd');
  expect(await resultAfter(4000, pages.summary('a'))).toMatchObject({ active: false, content: ['images'] });
  expect(await resultAfter(0, pages.summary('a'))).toMatchObject({ active: false });
  expect(responses).toHaveLength(1);
  responses[0]?.();
  await vi.advanceTimersByTimeAsync(0);
  const recovered = pages.summary('a');
  responses[1]?.();
  expect(await recovered).toMatchObject({ active: true });
});

it('rejects a listing on a silent storage, but waits for a slow one once the storage responds', async () => {
  const { pages, responses } = silentStorage('cephfs');
  const slowListing = () => pages.whileResponding('a', new Promise(() => {}));
  expect(await resultAfter(4000, slowListing())).toContain('does not respond');
  const listing = slowListing();
  responses[0]?.();
  expect(await resultAfter(60_000, listing)).toBe('pending');
});

it('does not limit other storage types', async () => {
  expect(await resultAfter(10_000, silentStorage('nfs').pages.summary('a'))).toBe('pending');
});

it('limits a network mount in a list of storages', async () => {
  expect(await resultAfter(4000, silentStorage('nfs').pages.summaryInList('a'))).toMatchObject({
    active: false,
  });
});
