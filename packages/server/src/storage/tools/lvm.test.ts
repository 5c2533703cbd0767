import { expect, it } from 'vitest';
import { deviceFilter } from './lvm.ts';

const guestDisks = '"r|^/dev/zd|","r|^/dev/rbd|","r|^/dev/nbd|"';
const acceptAll = '["a|.*|"]';
const multipathOnly = '"a|^/dev/mapper/mpath[a-z]|","r|.*|"';

it.each([
  ['no filter', acceptAll, acceptAll, `filter=[${guestDisks}]`],
  ['global_filter', acceptAll, `[${multipathOnly}]`, `filter=[${guestDisks}]`],
  ['filter', `[${multipathOnly}]`, acceptAll, `global_filter=[${guestDisks}]`],
  ['both filters', `[${multipathOnly}]`, '["r|sdb|"]', `filter=[${guestDisks},${multipathOnly}]`],
  ['both filters as plain strings', '"r|sda|"', '"r|sdb|"', `filter=[${guestDisks},"r|sda|"]`],
])('skips guest disks and keeps the settings if lvm.conf sets %s', (_title, filter, global, expected) => {
  expect(deviceFilter(`filter=${filter}\nglobal_filter=${global}\n`)).toBe(expected);
});
