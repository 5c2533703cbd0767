import { expect, test } from 'vitest';
import { assertEnoughSpace } from './space.ts';

const row = (freeKib: number, point = '/') => `/dev/sda1   996780 900000 ${freeKib}   91% ${point}\n`;
const apt =
  'Need to get 90.5 MB/120 MB of archives.\nAfter this operation, 1,200 kB of additional disk space will be used.\n';

test.each([
  [row(40) + row(40), /reserve of 32.* MiB in the guest's \/usr, where df now reports only 40.* KiB/],
  [row(100_000) + row(100_000) + apt, /needs 87.* MiB and a reserve of 32/],
  [row(100_000) + row(100_000, '/var') + apt, /guest's \/var/],
])('refuses an upgrade that does not fit, and names the space (%#)', (output, message) => {
  expect(() => assertEnoughSpace(output)).toThrow(message);
});

test.each(['', row(50_000) + row(200_000, '/var') + apt])('allows the upgrade %#', (output) => {
  expect(() => assertEnoughSpace(output)).not.toThrow();
});
