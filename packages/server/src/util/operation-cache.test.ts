import { expect, it } from 'vitest';
import { forgetLooks, lookUp, withOneLook } from './operation-cache.ts';

it('caches within an operation until invalidated, and never outside of one', async () => {
  let asked = 0;
  const ask = () => lookUp('lvs', async () => String(++asked));
  await withOneLook(async () => {
    expect(await Promise.all([ask(), ask()])).toEqual(['1', '1']);
    await withOneLook(ask);
    forgetLooks();
    expect(await ask()).toBe('2');
  });
  expect([await ask(), await ask()]).toEqual(['3', '4']);
  await Promise.all([withOneLook(ask), withOneLook(ask)]);
  expect(asked).toBe(6);
});
