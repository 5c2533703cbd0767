import { expect, it } from 'vitest';
import { rehearsable, rehearse } from '../config-store/dry-run.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { readUserConfig, userCfg } from './access-documents.ts';

it('caches the parsed user config until it changes, with a separate cache for dry runs', async () => {
  const store = rehearsable(new MemoryStore());
  const write = (name: string) => store.commit([], [{ path: userCfg, text: `user:${name}@pve:1:0:::::\n` }]);
  const present = () => [...readUserConfig(store).users.keys()].filter((user) => user !== 'root@pam');
  await write('one');
  const one = readUserConfig(store);
  await rehearse(store, async () => {
    expect(readUserConfig(store)).toBe(one);
    await write('two');
    expect(present()).toEqual(['two@pve']);
    expect(readUserConfig(store)).toBe(readUserConfig(store));
  });
  expect(readUserConfig(store)).toBe(one);
  await write('three');
  expect(present()).toEqual(['three@pve']);
});
