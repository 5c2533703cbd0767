import { expect, it } from 'vitest';
import { sparkPaths } from './sparkline.tsx';

it('draws the line across the full width with the highest value at the top', () => {
  expect(sparkPaths([0, 0.5, 1], 1).line).toBe('M0.0 19.0L30.0 10.0L60.0 1.0');
  expect(sparkPaths([0, 0.5, 1], 1).area).toBe('M0.0 19.0L30.0 10.0L60.0 1.0V20H0.0Z');
});

it('breaks the line at gaps and omits isolated points', () => {
  expect(sparkPaths([0.5, null, 1, 1], 1).line).toBe('M40.0 1.0L60.0 1.0');
  expect(sparkPaths([], 1)).toEqual({ line: '', area: '' });
});
