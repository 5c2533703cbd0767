/**
 * Upgrades the packages of the previous release with a plain `apt upgrade`, on Debian 13 with systemd. That system has no
 * loop devices and may have no cgroup controllers, so it runs no container.
 *
 * @module-tag safety
 */
import { rm } from 'node:fs/promises';
import { run } from '@ryokan/server/host/process/exec.ts';
import { expect, onTestFinished, test } from 'vitest';
import { Debian13 } from '../../support/debian13/system.ts';
import { projectRoot } from '../../support/node/node.ts';
import { oldReleaseMissing } from '../../support/node/old-release.ts';
import { buildPackages, oldPackages } from '../../support/package/debian-packages.ts';
import { guestStatus, pvesh } from '../../support/package/installed-node.ts';
import { previousRelease } from '../../support/upgrade/previous-release.ts';

const source =
  'deb [signed-by=/packages/repository/ryokan-archive-keyring.gpg] file:/packages/repository trixie main';

test('apt upgrade installs this build over the previous release and keeps a VM running', async ({ skip }) => {
  skip(process.env.RYOKAN_IN_DEBIAN13 !== undefined, 'the Debian 13 test system cannot boot a second system');
  const missing = await oldReleaseMissing(previousRelease);
  skip(missing !== undefined, missing);
  const old = await oldPackages(previousRelease);
  const packages = await buildPackages();
  onTestFinished(() => rm(packages, { recursive: true }));
  const system = await Debian13.start({
    root: 'node',
    systemd: true,
    mounts: { '/old': old, '/packages': packages },
  });
  onTestFinished(() => system.stop());

  // The previous release needs Debian's Node.js. Only this command can reach Debian's repositories.
  const installNodeJs = 'apt-get update -q && apt-get install -q -y --no-install-recommends nodejs';
  await system.run(['sh', '-c', installNodeJs], { hostNetwork: true, timeout: 600_000 });
  await system.shell('rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*');
  await system.shell(
    'apt-get install -y /old/*.deb; qm create 100 --memory 32 --scsi0 local:0.01; qm start 100',
  );
  expect(await system.shell('ryokan --version')).toMatch(/^ryokan 0\.3\.0/);
  const { pid } = await guestStatus(system, 'qemu/100');

  await system.run(['tee', '/etc/apt/sources.list.d/ryokan.list'], { input: `${source}\n` });
  expect(await system.shell('apt update --error-on=any; apt upgrade -y')).toMatch(/^URL: https:/m);

  const versions = await system.shell(
    'dpkg-query --show ryokan ryokan-commands ryokan-archive-keyring | cut -f 2',
  );
  const [version] = versions.split('\n');
  expect(versions.split('\n')).toEqual(Array(3).fill(version));
  const { stdout: commit } = await run('git', ['-C', projectRoot, 'rev-parse', 'HEAD']);
  expect(version).toContain(`.g${commit.slice(0, 8)}`);
  expect(await system.shell('ryokan --version')).toBe(`ryokan ${version}`);
  expect(await pvesh(system, 'get', '/version')).toMatchObject({ product: `Ryokan ${version}` });
  expect(await guestStatus(system, 'qemu/100')).toMatchObject({ status: 'running', pid });
  // The new release must also control the process that the old one has started.
  expect(await system.shell('qm snapshot 100 upgraded; qm stop 100; qm status 100')).toMatch(
    /status: stopped$/,
  );
}, 1_800_000);
