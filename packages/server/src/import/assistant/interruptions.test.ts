import { describe, expect, test } from 'vitest';
import {
  expectImported,
  expectReverted,
  failAt,
  replaceWorld,
  requestRevert,
  useImportWorld,
  world,
} from './testing/current-world.fixture.ts';

useImportWorld();

describe('a worker that dies after any effect', { timeout: 120_000 }, () => {
  async function forEachCrash(
    prepare: () => Promise<string>,
    recover: (id: string, label: string) => Promise<void>,
  ) {
    for (let limit = 1; ; limit++) {
      replaceWorld();
      const id = await prepare();
      const effects: string[] = [];
      await world.run(id, (point) => {
        if (point.startsWith('after')) effects.push(point);
        if (effects.length >= limit) throw new Error('killed');
      });
      if (effects.length < limit) return expect(limit).toBeGreaterThan(8);
      await recover(id, `${limit}: ${effects[limit - 1]}`);
    }
  }

  test('leaves a cutover that the next run completes', () =>
    forEachCrash(
      () => world.enqueue(),
      (id, label) => world.run(id).then(() => expectImported(id, label)),
    ));

  test('leaves a cutover after a first copy that the next run completes', () =>
    forEachCrash(
      async () => {
        await world.run(await world.enqueue({ action: 'precopy' }));
        world.namedChunks = [0];
        return world.enqueue();
      },
      (id, label) => world.run(id).then(() => expectImported(id, label)),
    ));

  test('leaves a cutover that can be reverted', () =>
    forEachCrash(
      () => world.enqueue({ timeout: 1 }),
      async (id, label) => {
        await requestRevert(id);
        await world.run(id);
        expectReverted(id, label);
      },
    ));

  test.each(['before read 0', 'none'])('leaves a revert that the next run completes (fault: %s)', (fault) =>
    forEachCrash(
      async () => {
        const id = await world.enqueue({ precopy: false });
        await world.run(id, failAt(fault));
        await requestRevert(id);
        return id;
      },
      (id, label) => world.run(id).then(() => expectReverted(id, label)),
    ),
  );
});
