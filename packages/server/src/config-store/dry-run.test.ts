import { RyokanError } from '@ryokan/api/errors.ts';
import { expect, test } from 'vitest';
import { assertNotDryRun, runDryRun, skipInDryRun, withDryRunSupport } from './dry-run.ts';
import { MemoryStore } from './memory-store.ts';
import { update } from './store.ts';
import { storeConformance } from './testing/store-conformance.ts';

storeConformance('dry-run wrapper outside a dry run', async () => {
  const store = new MemoryStore();
  return {
    store: withDryRunSupport(store),
    second: async () => new MemoryStore(store),
    dispose: async () => {},
  };
});

test('writes in a dry run are visible only inside that dry run', async () => {
  const store = withDryRunSupport(new MemoryStore());
  await store.commit([], [{ path: 'a/1', text: 'one' }]);
  await store.commit([], [{ path: 'a/2', text: 'two' }]);
  const outcome = await runDryRun(store, async () => {
    await update(store, 'a/1', () => 'changed');
    await store.commit([{ path: 'a/3', revision: 0 }], [{ path: 'a/3', text: 'three' }]);
    await store.commit([], [{ path: 'a/2', text: null }]);
    await store.commit([], [{ path: 'b', text: null }]);
    expect(store.list('a/').map((doc) => doc.text)).toEqual(['changed', 'three']);
    expect(store.get('a/2')).toBeUndefined();
    await expect(
      store.commit([{ path: 'a/3', revision: 0 }], [{ path: 'a/3', text: 'again' }]),
    ).rejects.toThrow();
    expect(skipInDryRun('removes a volume')).toBe(true);
    expect(() => assertNotDryRun('the volume')).toThrow();
  });
  expect(outcome).toEqual({
    changes: [
      { path: 'a/1', before: 'one', after: 'changed' },
      { path: 'a/3', before: null, after: 'three' },
      { path: 'a/2', before: 'two', after: null },
    ],
    effects: ['removes a volume'],
    consequences: [],
  });
  expect(store.list('').map((doc) => [doc.path, doc.text])).toEqual([
    ['a/1', 'one'],
    ['a/2', 'two'],
  ]);
  expect(skipInDryRun('really')).toBe(false);
  assertNotDryRun('the volume');
});

test('concurrent dry runs do not affect real updates of the same document', async () => {
  const store = withDryRunSupport(new MemoryStore());
  await store.commit([], [{ path: 'n', text: '0' }]);
  const add = (amount: number) => update(store, 'n', (text) => String(Number(text) + amount));
  const [first, , second] = await Promise.all([
    runDryRun(store, () => add(10)),
    add(1),
    runDryRun(store, () => add(100)),
    add(2),
  ]);
  expect(store.get('n')?.text).toBe('3');
  expect([first.changes.length, second.changes.length]).toEqual([1, 1]);
});

test('a dry run rejects with the error from its work and leaves no changes', async () => {
  const store = withDryRunSupport(new MemoryStore());
  const failing = runDryRun(store, async () => {
    await store.commit([], [{ path: 'a', text: 'x' }]);
    throw new RyokanError('state', 'not now');
  });
  await expect(failing).rejects.toThrow('not now');
  expect(store.get('a')).toBeUndefined();
  await expect(runDryRun(new MemoryStore(), async () => {})).rejects.toThrow();
});
