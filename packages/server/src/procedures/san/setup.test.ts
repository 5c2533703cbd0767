import { type SanLun, sanLuns } from '@ryokan/api/methods/storage/san.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { testTask } from '../../node/testing/services.ts';
import * as lvm from '../../storage/tools/lvm.ts';
import { assertLunAvailable, checkKeptGroup, type LunConsent } from './initialize.ts';
import { assertUnusedElsewhere, checkNodes } from './setup.ts';

const wwid = '36001';
const blank = partial<SanLun>({ wwid, size: 1024, usage: 'unused', multipath: 'manual', 'paths-active': 2 });
const vmfs = { usage: 'other', detail: 'VMFS, gpt' } as const;
const group = { usage: 'lvm', vgname: 'old' } as const;

test.each<[string, Partial<SanLun>, LunConsent]>([
  ['VMware datastore', vmfs, {}],
  ['not the WWID', vmfs, { erase: '36002' }],
  ['not empty', { usage: 'other', detail: 'data' }, {}],
  ["volume group 'old'", group, { vgname: 'new' }],
  ['cannot be read', { usage: 'other', detail: 'unreadable' }, { erase: wwid }],
  ['belongs to storage', { ...group, 'used-by-storage': 'san' }, { erase: wwid }],
  ['attached to guest', { 'used-by-guest': 100 }, { erase: wwid }],
  ['in use', { ...group, 'used-by-process': 'old-data' }, { erase: wwid, vgname: 'old' }],
])('refuses a LUN with "%s"', (reason, lun, consent) => {
  expect(() => assertLunAvailable({ ...blank, ...lun }, consent)).toThrow(reason);
});

test('accepts a LUN with data if the user types its WWID or names its volume group', () => {
  expect(() => assertLunAvailable({ ...blank, ...vmfs }, { erase: wwid })).not.toThrow();
  expect(() => assertLunAvailable({ ...blank, ...group }, { vgname: 'old' })).not.toThrow();
});

test.each<[string, Partial<SanLun>, string]>([
  ['does not see', { wwid: '36002' }, 'pve'],
  ['does not see', { size: 512 }, 'pve'],
  ['no multipath device', { multipath: 'pending' }, 'pve'],
  ['in use', { 'used-by-process': '/dev/sdb' }, 'pve'],
  ['already exists', {}, 'san'],
])('stops the setup if another node reports "%s"', async (reason, lun, vg) => {
  const getOnce = vi.fn().mockImplementation(async (node: string, method: unknown) => {
    if (method === sanLuns) return [node === 'b' ? { ...blank, ...lun } : blank];
    return node === 'b' ? [{ vg }] : [];
  });
  const client = { getOnce, send: vi.fn(), waitForTask: vi.fn() };
  const checked = checkNodes(client, ['a', 'b'], blank, { node: 'a', storage: 'san' }, testTask());
  await expect(checked).rejects.toThrow(new RegExp(`node 'b'.*${reason}`));
});

test('asks the other nodes whether they use the LUN, without making them rescan', async () => {
  const client = { getOnce: vi.fn().mockResolvedValue([]), send: vi.fn(), waitForTask: vi.fn() };
  const check = () => assertUnusedElsewhere(client, ['a', 'b'], wwid, { node: 'a', storage: 'san' });
  await check();
  client.getOnce.mockResolvedValue([{ ...blank, 'used-by-process': '/mnt/data' }]);
  await expect(check()).rejects.toThrow(/node 'b'.*in use/);
  expect(client.send).not.toHaveBeenCalled();
});

test('reports a thin pool, further disks and the export of an existing volume group', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const warningsFor = async (changes: object) => {
    const row = {
      vg_name: 'old',
      vg_attr: 'wz--n-',
      pv_count: '1',
      lv_name: 'data',
      lv_attr: '-wi',
      ...changes,
    };
    vi.spyOn(lvm, 'lvmReport').mockResolvedValue([row]);
    const warn = vi.fn();
    await checkKeptGroup('old', 1, testTask({ warn }));
    return warn.mock.calls.join();
  };
  expect(await warningsFor({})).toBe('');
  expect(await warningsFor({ lv_attr: 'twi' })).toContain("thin pool 'data'");
  expect(await warningsFor({ pv_count: '2' })).toContain('further physical volumes');
  await expect(warningsFor({ vg_attr: 'wzx-n-' })).rejects.toThrow('vgimport old');
});
