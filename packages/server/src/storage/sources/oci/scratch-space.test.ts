import { statfs } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test, vi } from 'vitest';
import { SpaceReservations } from '../../core/space-reservations.ts';
import { ScratchSpace } from './scratch-space.ts';

test('asks the trash for space before it refuses, and not earlier', async () => {
  const makeRoomIn = vi.fn(async (_folder: string, _bytes: number) => {});
  const space = new ScratchSpace(tmpdir(), new SpaceReservations(partial({}), undefined, makeRoomIn));
  await space.take(1);
  expect(makeRoomIn).not.toHaveBeenCalled();
  const { blocks, bsize } = await statfs(tmpdir());
  await expect(space.take(blocks * bsize)).rejects.toMatchObject({ code: 'no-space' });
  expect(makeRoomIn.mock.calls[0]?.[1]).toBeGreaterThan(blocks * bsize);
});
