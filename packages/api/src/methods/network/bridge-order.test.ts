import { expect, it } from 'vitest';
import { sortBridges } from './bridge-order.ts';

it.each([
  [['vmbr0', 'docker0', 'lxcbr0']],
  [['vmbr2', 'vmbr10', 'dmz']],
  [['lan', 'vnet1', 'br-3f2a9c1d7e40', 'virbr0']],
])('sorts the bridges for guests first: %j', (expected) => {
  expect(sortBridges([...expected].reverse())).toEqual(expected);
});
