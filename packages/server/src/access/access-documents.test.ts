import { expect, it } from 'vitest';
import { runDryRun, withDryRunSupport } from '../config-store/dry-run.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { readUserConfig, userCfg } from './access-documents.ts';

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
