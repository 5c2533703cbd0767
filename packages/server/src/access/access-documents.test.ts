import { expect, it } from 'vitest';
import { runDryRun, withDryRunSupport } from '../config-store/dry-run.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { withPreloadedGuests } from '../config-store/preloaded.ts';
import { DelayedStore } from '../config-store/testing/delayed-store.fixture.ts';
import { readUserConfig, userCfg } from './access-documents.ts';
import { createPool } from './pools.ts';
import { viewOfUserConfig } from './user-config.ts';

it('caches the parsed user config until it changes, with a separate cache for dry runs', async () => {
  const store = withDryRunSupport(new MemoryStore());
  const write = (name: string) => store.commit([], [{ path: userCfg, text: `user:${name}@pve:1:0:::::\n` }]);
  const userIds = () => [...readUserConfig(store).users.keys()].filter((user) => user !== 'root@pam');
  await write('one');
  const original = readUserConfig(store);
  await runDryRun(store, async () => {
    expect(readUserConfig(store)).toBe(original);
    await write('two');
    expect(userIds()).toEqual(['two@pve']);
    expect(readUserConfig(store)).toBe(readUserConfig(store));
  });
  expect(readUserConfig(store)).toBe(original);
  await write('three');
  expect(userIds()).toEqual(['three@pve']);
});

it('applies all edits that are requested at the same time, even if one is refused', async () => {
  const store = new DelayedStore();
  const names = Array.from({ length: 30 }, (_, i) => `pool${i}`);
  const results = await Promise.allSettled(
    ['pool0', ...names].map((name) => createPool(store, name, '', 'root@pam')),
  );
  expect(results.filter(({ status }) => status === 'rejected')).toHaveLength(1);
  expect(readUserConfig(store).pools.size).toBe(names.length);
});

it('shares the parsed users with a view that lives for one request', () => {
  const store = new MemoryStore();
  expect(readUserConfig(withPreloadedGuests(store))).toBe(readUserConfig(store));
});

it('reuses the user config that the checks of its commit have parsed', async () => {
  const [store, text] = [new MemoryStore(), 'user:checked@pve:1:0:::::\n'];
  const checked = viewOfUserConfig(text);
  await store.commit([], [{ path: userCfg, text }]);
  expect(readUserConfig(store)).toBe(checked);
});
