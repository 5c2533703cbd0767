/** Replaces the missing device of a btrfs mirror on loop devices. */
import { randomUUID } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  memberOn,
  requireArrayOf,
} from '../../../packages/server/src/storage/hardware/disks/replace/plan.ts';
import { replaceDisk } from '../../../packages/server/src/storage/hardware/disks/replace/replace.ts';
import * as udev from '../../../packages/server/src/storage/tools/udev.ts';

test('mirrors the data that was written while a device was missing, also after a cancelled attempt', async () => {
  const folder = await mkdtemp('/var/tmp/ryokan-btrfs-');
  onTestFinished(() => rm(folder, { recursive: true }));
  const attach = async (name: string) => {
    await run('truncate', ['--size', '3G', join(folder, name)]);
    const device = (await run('losetup', ['--find', '--show', join(folder, name)])).stdout.trim();
    onTestFinished(async () => void (await run('losetup', ['--detach', device])));
    return device;
  };
  const [lost, survivor, added] = [await attach('a'), await attach('b'), await attach('c')];
  const [uuid, point] = [randomUUID(), join(folder, 'mount')];
  await mkdir(point);
  await run('mkfs.btrfs', ['-U', uuid, '-d', 'raid1', '-m', 'raid1', lost, survivor]);
  const mountWithout = async (gone: string, device: string) => {
    await run('wipefs', ['--all', gone]);
    await run('mount', ['-o', 'degraded', device, point]);
  };
  await mountWithout(lost, survivor);
  onTestFinished(async () => void (await run('umount', [point], { okCodes: [0, 32] })));
  const content = 'x'.repeat(1024 ** 2);
  await writeFile(join(point, 'file'), content);
  await run('sync', ['--file-system', point]);

  const member = `btrfs/${uuid}/1`;
  const array = await requireArrayOf(member);
  expect(array.members.map(({ id, state }) => `${id} ${state}`).sort()).toEqual(['1 missing', '2 ok']);
  // The node does not offer loop devices as new disks, so the replacement joins a rebuild that has begun.
  await array.startRebuild({ id: '1', state: 'missing' }, added);
  await expect
    .poll(async () => memberOn(await requireArrayOf(member), added)?.state, {
      timeout: 120_000,
      interval: 500,
    })
    .toBe('ok');
  const warnings: unknown[] = [];
  const task = {
    log() {},
    warn: (line: unknown) => void warnings.push(line),
    progress() {},
    signal: new AbortController().signal,
  };
  const reprobe = vi.spyOn(udev, 'reprobeDevice');
  const cancelled = { ...task, signal: AbortSignal.abort() };
  await expect((await requireArrayOf(member)).finishRebuild(added, undefined, cancelled)).rejects.toThrow();
  expect(reprobe).toHaveBeenCalledWith(added);

  await replaceDisk({ member, disk: added }, task, (work) => work());
  expect(warnings).toEqual([]);
  expect((await run('btrfs', ['filesystem', 'df', point])).stdout).not.toMatch(
    /(?:Data|Metadata|System), (?:single|DUP)/,
  );

  await run('umount', [point]);
  await mountWithout(survivor, added);
  expect(await readFile(join(point, 'file'), 'utf8')).toBe(content);
});
