import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { testServices } from '../node/testing/services.ts';
import type { StorageDriver } from '../storage/core/driver.ts';
import type { LaunchPlan } from './plan.ts';
import { assertSpace } from './preflight.ts';
import type { Offer } from './types.ts';

/** Checks a launch that must download its image, on a thin storage with 20 GiB free. */
function check(disk: number, kind: 'cloud' | 'container'): Promise<void> {
  const driver = partial<StorageDriver>({
    capabilities: { thin: true },
  });
  const offer =
    kind === 'cloud'
      ? partial<Offer>({ type: 'qemu', cached: 0, source: { kind } })
      : partial<Offer>({ type: 'lxc', cached: 0, source: { kind, file: 'a.tar.zst', volid: undefined } });
  return assertSpace(
    testServices({
      storage: {
        driver: async () => driver,
        usage: async () => ({ total: 100 * 1024 ** 3, available: 20 * 1024 ** 3 }),
      },
    }),
    partial<LaunchPlan>({ offer, names: ['web'], storage: 'local', disk, volumes: [] }),
  );
}

test('refuses a VM disk that cannot grow to its size before the download', async () => {
  await expect(check(100, 'cloud')).rejects.toMatchObject({ code: 'no-space' });
});

test('accepts a VM disk that a large image may already nearly fill', async () => {
  await expect(check(25, 'cloud')).resolves.toBeUndefined();
});

test('lets a container overcommit a thin storage', async () => {
  await expect(check(100, 'container')).resolves.toBeUndefined();
});
