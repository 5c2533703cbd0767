import { expect, test } from 'vitest';
import { fitColumns } from './fit-columns.ts';

const columns = [
  { key: 'name' },
  { key: 'tags', width: '200px', large: true },
  { key: 'status', width: 'min(6.25rem, 30vw)' },
  { key: 'node', width: '100px', wide: true },
  { key: 'uptime', width: '100px', wide: true },
];

test.each([
  [650, 'name tags status node uptime'],
  [649, 'name status node uptime'],
  [449, 'name status node'],
  [100, 'name status'],
])('a table of %i pixels shows the columns: %s', (width, keys) => {
  expect(fitColumns(columns, width).map(({ key }) => key)).toEqual(keys.split(' '));
});
