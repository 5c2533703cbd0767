import { execFileSync } from 'node:child_process';
import { readFileSync, utimesSync } from 'node:fs';
import { expect, it, vi } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import {
  adviseOnReboot,
  assertPlanAccepted,
  type InstallOptions,
  installUpdates,
  logAptLine,
  planWarnings,
} from './install.ts';
import { folderWith } from './testing/folder-testbed.ts';

const planRemoving = (...removals: string[]) => ({
  updates: [],
  removals,
  held: [],
  broken: [],
  digest: 'a',
  sources: new Map(),
});

it('refuses to remove a package that Ryokan needs, even if removals are allowed', () => {
  const options = { 'allow-removals': true };
  expect(() => assertPlanAccepted(planRemoving('libold', 'ryokan'), options)).toThrow(
    'Ryokan needs: ryokan.',
  );
  expect(() => assertPlanAccepted(planRemoving('libold', 'lxcfs-doc'), options)).not.toThrow();
});

it('refuses a plan that differs from the one that the user has seen, unless nothing is left to do', () => {
  expect(() => assertPlanAccepted(planRemoving('libold'), { digest: 'b' })).toThrow('have changed');
  expect(() => assertPlanAccepted(planRemoving(), { digest: 'b' })).not.toThrow();
});

it('warns if the package lists are missing or their refresh has failed', () => {
  const lists = folderWith({ debian_Packages: '' });
  expect(planWarnings({ held: [] }, {}, lists)).toEqual([]);
  expect(planWarnings({ held: [] }, {}, folderWith({})).join()).toContain('missing or outdated');
  expect(planWarnings({ held: ['qemu'] }, { error: 'no route' }, lists)).toHaveLength(2);
});

it('warns instead of advising a reboot if the new kernel has no initramfs', () => {
  const adviceWith = (...names: string[]) => {
    const files = ['vmlinuz-6.1-amd64', 'initrd.img-6.1-amd64', 'vmlinuz-6.2-amd64', ...names];
    const root = folderWith(Object.fromEntries(files.map((name) => [`boot/${name}`, 'data'])));
    const task = { log: vi.fn(), warn: vi.fn() };
    adviseOnReboot(task, { root, kernel: '6.1-amd64', bootTimeMs: 0 });
    return { log: task.log.mock.calls.join(), warning: task.warn.mock.calls.join() };
  };
  expect(adviceWith()).toEqual({ log: '', warning: expect.stringContaining('lacks initrd.img') });
  expect(adviceWith('initrd.img-6.2-amd64')).toEqual({ log: expect.stringContaining('Reboot'), warning: '' });
});

/** The power has failed while dpkg installed a kernel. `after` is the plan once dpkg has replayed its journal. */
function interruptedMachine(after = planRemoving()) {
  const files = ['vmlinuz-6.1-amd64', 'initrd.img-6.1-amd64', 'vmlinuz-6.2-amd64'];
  const root = folderWith(Object.fromEntries(files.map((name) => [`boot/${name}`, 'data'])));
  const replayJournal = vi.fn(async () => {});
  const hasJournal = () => replayJournal.mock.calls.length === 0;
  const tools = {
    hasJournal,
    replayJournal,
    simulateUpgrade: async () => (hasJournal() ? { ...planRemoving('libold'), digest: 'seen' } : after),
    machine: { root, kernel: '6.1-amd64', bootTimeMs: 0 },
  };
  const services = testServices({ paths: dataPaths(root) });
  const task = { log: vi.fn(), warn: vi.fn() };
  return {
    replayJournal,
    warnings: () => task.warn.mock.calls.join(),
    install: (options: InstallOptions) => installUpdates(services, options, testTask(task), tools),
  };
}

it('warns of an incomplete kernel if an interrupted installation leaves nothing to install', async () => {
  const { install, warnings } = interruptedMachine();
  await install({});
  expect(warnings()).toContain('lacks initrd.img');
});

it('does not complete an interrupted installation if it may only download', async () => {
  const { install, replayJournal, warnings } = interruptedMachine();
  await install({ 'download-only': true });
  expect(replayJournal).not.toHaveBeenCalled();
  expect(warnings()).toContain('Nothing was downloaded');
});

it('checks the digest before it completes an interrupted installation, and the removals afterwards', async () => {
  const { install, replayJournal } = interruptedMachine(planRemoving('libother'));
  await expect(install({ digest: 'other' })).rejects.toThrow('have changed');
  expect(replayJournal).not.toHaveBeenCalled();
  await expect(install({ digest: 'seen' })).rejects.toThrow('would remove these packages: libother');
});

it("warns if the installer's hook cannot update a boot partition", () => {
  const hook = '../../../../../packaging/iso/node/etc/apt/apt.conf.d/80ryokan-boot-partitions';
  const [, onFailure = ''] = /\|\| (.*); fi/.exec(readFileSync(new URL(hook, import.meta.url), 'utf8')) ?? [];
  const task = { log: vi.fn(), warn: vi.fn() };
  logAptLine(task, execFileSync('sh', ['-c', onFailure], { encoding: 'utf8' }).trimEnd());
  expect(task.warn.mock.calls.join()).toContain('boot loader was not updated');
});

it('warns of old package lists on a node that has never refreshed them itself', () => {
  const lists = folderWith({ debian_Packages: '' });
  const lastMonth = new Date(Date.now() - 30 * 86_400_000);
  utimesSync(lists, lastMonth, lastMonth);
  expect(planWarnings({ held: [] }, {}, lists).join()).toContain('missing or outdated');
  expect(planWarnings({ held: [] }, { refreshed: Date.now() / 1000 }, lists)).toEqual([]);
});
