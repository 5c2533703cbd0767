/** Boots a VM on a node that npm has installed, and on the later releases of Node.js. */
import { chmod, copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildTinyGuest } from '../support/images/tiny-guest.ts';
import { freePort, projectRoot } from '../support/node/node.ts';
import { waitForTinyGuestBoot } from '../support/vm/serial-shell.ts';

/** `npm ci` and the first build take minutes on a busy machine. */
const timeout = 2_400_000;
const hasMicromamba = await run('micromamba', ['--version']).then(
  () => true,
  () => false,
);
let folder = '';

beforeEach(async () => {
  // Keep the path short, because the length of Unix socket paths below it is limited.
  folder = await mkdtemp(join(tmpdir(), 'rym-'));
  await chmod(folder, 0o755);
});
afterEach(() => rm(folder, { recursive: true, force: true }), timeout);

/** Starts a node with `program` and boots a VM on it. Returns the output of `pveversion --verbose`. */
async function bootVm(program: string, env = process.env): Promise<string> {
  const data = join(folder, 'data');
  const ryokan = (...args: string[]) => run(program, [...args, '--data', data], { env, cwd: '/' });
  const iso = join(folder, 'tiny.iso');
  await copyFile((await buildTinyGuest(testCacheDir())).iso, iso);
  await ryokan('up', '--detach', '--listen', '127.0.0.1', '--port', String(await freePort()));
  try {
    await ryokan('pvesm', 'upload', 'local', iso);
    const devices = ['--cdrom', 'local:iso/tiny.iso', '--scsi0', 'local:0.01', '--serial0', 'socket'];
    await ryokan('qm', 'create', '100', '--memory', '128', ...devices, '--start', '1');
    await waitForTinyGuestBoot(join(data, 'run/qemu/100.serial0'));
    // A backup loads the native modules that a start does not need.
    await ryokan('vzdump', '100', '--storage', 'local');
    return (await ryokan('pveversion', '--verbose')).stdout;
  } finally {
    await ryokan('down', '--guests', '--timeout', '10');
  }
}

async function installAndBoot(source: string): Promise<void> {
  const prefix = join(folder, 'prefix');
  await run('npm', ['install', '--global', '--prefix', prefix, source], { cwd: folder });
  expect(await bootVm(join(prefix, 'bin/ryokan'))).toContain('ryokan');
}

test('installs from the archive of npm pack', { timeout }, async () => {
  const { stdout } = await run('npm', ['pack', '--silent', '--pack-destination', folder], {
    cwd: projectRoot,
  });
  await installAndBoot(join(folder, stdout.trim()));
});

test('installs the last commit from a git URL', { timeout }, async () => {
  const { stdout } = await run('git', ['-C', projectRoot, 'rev-parse', 'HEAD']);
  await installAndBoot(`git+file://${join(projectRoot, '.')}#${stdout.trim()}`);
});

test.skipIf(!hasMicromamba).each([26])(
  'runs on a shared build of Node.js %i (needs micromamba)',
  { timeout },
  async (major) => {
    const prefix = join(folder, 'node');
    await run('micromamba', ['create', '-y', '-p', prefix, '-c', 'conda-forge', `nodejs=${major}`]);
    // Only Node.js may come from there. The environment also has its own openssl and zstd.
    const bin = join(folder, 'bin');
    await run('install', ['--directory', bin]);
    await run('ln', ['--symbolic', join(prefix, 'bin/node'), bin]);
    const env = { ...process.env, PATH: `${bin}:${process.env.PATH}` };
    expect(await bootVm(join(projectRoot, 'dist/ryokan'), env)).toMatch(new RegExp(`nodejs: +${major}\\.`));
  },
);
