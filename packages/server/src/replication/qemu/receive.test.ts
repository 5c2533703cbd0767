/** @module-tag safety */
import { expect, test, vi } from 'vitest';
import { directParts } from './receive.ts';

test('keeps the merge from cutting a new disk back to the size of its snapshot', async () => {
  const disks = [
    { volid: 'old', size: 1 },
    { volid: 'new', size: 2 },
  ];
  async function* parts() {
    yield { snapshot: { name: 'a', time: 1, disks }, sizes: [1, 2] };
  }
  const add = vi.fn();
  const direct = await directParts(parts(), ['old', 'new'], (volid) => volid === 'new', { add }).next();
  expect(direct.value).toMatchObject({ sizes: [0, 2] });
  expect(add.mock.calls).toMatchObject([[{ sizes: [1, 0] }]]);
});
