import { expect, it } from 'vitest';
import { sizeIn } from './launch-sizes.ts';

it.each([
  ['M', '2048', '2048'],
  ['M', '4G', '4096'],
  ['M', '1.5gb', '1536'],
  ['M', '512 MiB', '512'],
  ['M', '４Ｇ', '4096'],
  ['G', '20', '20'],
  ['G', '20Gi', '20'],
  ['G', '1T', '1024'],
  ['G', '1500M', '2'],
] as const)('converts to %s: %s', (unit, text, expected) => {
  expect(sizeIn(unit, 'size', text)).toBe(expected);
});

it.each(['', 'G', '4X', '-1G', '1.2.3G', '4G2'])('rejects %j and names the option', (text) => {
  expect(() => sizeIn('M', 'memory', text)).toThrow(`--memory: '${text}' is not a size`);
});
