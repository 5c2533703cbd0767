import { expect, it, onTestFinished, vi } from 'vitest';
import * as tools from '../../host/process/tools.ts';
import * as lvmFilter from '../hardware/san/lvm-filter.ts';
import { deviceFilter, lvm } from './lvm.ts';

it('skips a LUN without paths unless the command changes a volume group that spans it', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  // The group `san` spans two LUNs, of which `sdzz` has no path. Other commands return their arguments.
  const partial = JSON.stringify({ report: [{ vg: [{ vg_name: 'san' }] }] });
  vi.spyOn(lvmFilter, 'unreachableDevices').mockReturnValue(['sdzz']);
  vi.spyOn(tools, 'runTool').mockImplementation(async (command, args) => ({
    code: 0,
    stdout: command === 'vgs' ? partial : args.join(' '),
    stderr: '',
  }));
  expect(await lvm('lvremove', ['--force', 'local/vm-100-disk-0'])).toContain('sdzz');
  expect(await lvm('lvs', ['san'])).toContain('sdzz');
  expect(await lvm('lvremove', ['--force', 'san/vm-100-disk-0'])).not.toContain('sdzz');
  expect(await lvm('lvrename', ['san', 'old', 'new'])).not.toContain('sdzz');
});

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
