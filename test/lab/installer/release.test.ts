/**
 * A release folder on a local web server, and a node from its ISO that gets the next version from there.
 *
 * @module-tag safety
 */
import { spawn } from 'node:child_process';
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { baseSystem } from '../../../scripts/iso/base-system.ts';
import { publish } from '../../../scripts/package/repository.ts';
import { SigningKey } from '../../../scripts/package/signing-key.ts';
import { buildRelease } from '../../../scripts/release/release.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { defaultInstallationTests } from '../../support/installer/default-installation.ts';
import { addressOf, bootNode, hourMs, InstallerLab } from '../../support/installer/lab.ts';
import type { TestMachine } from '../../support/installer/machine.ts';
import { buildNextVersion } from '../../support/package/debian-packages.ts';

let folder: string;
let version: string;
let kvmEmulatorRoot: string;
let machine: TestMachine;
const inSite = (...path: string[]) => join(folder, 'www/ryokan', ...path);
const cache = join(testCacheDir(), 'iso');
const release = () => buildRelease({ baseUrl: 'http://10.86.0.1/ryokan/', output: inSite(), cache });

beforeAll(async () => {
  folder = await mkdtemp('/var/tmp/ryokan-release-');
  vi.stubEnv('XDG_CONFIG_HOME', join(folder, 'config'));
  await release();
  kvmEmulatorRoot = (await baseSystem(cache, folder)).root;
  version = String((await readdir(inSite())).find((name) => name.includes('+')));
  lab.iso = inSite(version, `ryokan-${version}-amd64.iso`);
}, hourMs);
afterAll(() => rm(folder, { recursive: true }));
const lab = new InstallerLab();

test('has signed checksums of the ISO and the bill of materials', { timeout: hourMs }, async () => {
  const keyring = ['--homedir', folder, '--keyring', inSite('apt/ryokan-archive-keyring.gpg')];
  await run('gpgv', [...keyring, 'SHA256SUMS.txt.asc', 'SHA256SUMS.txt'], { cwd: inSite(version) });
  const { stdout } = await run('sha256sum', ['--check', 'SHA256SUMS.txt'], { cwd: inSite(version) });
  expect(stdout).toMatch(/\.iso: OK\nsbom\.cdx\.json: OK\nsources\.txt: OK\n$/);
});

test('lists the licenses of npm packages, installed packages and the pool', async () => {
  const { components } = JSON.parse(await readFile(inSite(version, 'sbom.cdx.json'), 'utf8'));
  const licensesOf = (wanted: string) =>
    JSON.stringify(components.find(({ name }: { name: string }) => name === wanted)?.licenses);
  expect(['react', 'bash', 'live-boot', 'zfs-dkms', 'qemu-system-x86'].map(licensesOf)).toEqual(
    ['MIT', 'GPL', 'GPL', 'CDDL', '/copyright'].map((name) => expect.stringContaining(name)),
  );
});

test('has the source code of the kernel, the boot loader and the pool', { timeout: hourMs }, async () => {
  const { stdout } = await run('sha256sum', ['--check', inSite(version, 'sources.txt')], {
    cwd: inSite('sources'),
  });
  expect(stdout.match(/^[^_]+(?=_.*\.orig\.tar)/gm)).toEqual(
    expect.arrayContaining(['bash', 'grub2', 'linux', 'qemu', 'zfs-linux']),
  );
});

test('refuses to replace a released version', { timeout: hourMs }, async () => {
  await expect(release()).rejects.toThrow('a released version must not change');
});

const installedMachine = defaultInstallationTests(lab);

test('boots the installed node on a CPU with KVM', { timeout: 2 * hourMs }, async () => {
  machine = installedMachine();
  // The machine's clock falls behind after the boot, and apt rejects a signature from the future.
  await publishNextVersion();
  await bootNode(machine, { kvmEmulatorRoot });
  expect(await machine.run('ryokan --version')).toBe(`ryokan ${version}`);
});

/** Adds a later version of the package `ryokan` to the repository. */
async function publishNextVersion(): Promise<void> {
  const name = `ryokan_${version}_amd64.deb`;
  await mkdir(join(folder, 'repository'));
  await copyFile(inSite('apt/pool/main/r/ryokan', name), join(folder, 'repository', name));
  await buildNextVersion(folder);
  const key = await SigningKey.open(undefined);
  await publish(inSite('apt'), [join(folder, 'next.deb')], key).finally(() => key.close());
}

test('installs the next version with the requests of the update page', { timeout: hourMs }, async () => {
  const [program = '', ...prefix] = lab.network.namespace.prefix;
  const httpd = ['busybox', 'httpd', '-f', '-p', '10.86.0.1:80', '-h', join(folder, 'www')];
  const server = spawn(program, [...prefix, ...httpd], { stdio: 'ignore' });
  onTestFinished(() => void server.kill());
  // Debian's repositories are unreachable from this network.
  await machine.run('rm /etc/apt/sources.list.d/debian.sources');
  const { root } = await lab.logIn(addressOf(1));
  await root.run('POST', '/nodes/node1/apt/update', {}, 900);
  expect(await root.get('/nodes/node1/apt/update')).toMatchObject([
    { Package: 'ryokan', OldVersion: version, Version: `${version}+next`, Origin: 'Ryokan' },
  ]);
  const upid = await root.call<string>('POST', '/nodes/node1/apt/upgrade', {});
  // The API does not respond while the node restarts.
  const outcome = () =>
    root
      .get(`/nodes/node1/tasks/${encodeURIComponent(upid)}/status`)
      .catch((error: unknown) => String(error));
  await expect.poll(outcome, { timeout: hourMs / 2, interval: 20_000 }).toMatchObject({ status: 'stopped' });
  expect(await outcome()).toMatchObject({ exitstatus: 'OK' });
  const offered = await machine.run(
    "dpkg-query --show ryokan | cut -f 2; apt-cache madison ryokan | awk '{ print $3 }'",
  );
  expect(offered.split('\n')).toEqual([`${version}+next`, `${version}+next`, version]);
});

test('passes the self-test with KVM and skips only the migration', { timeout: 2 * hourMs }, async () => {
  await machine.run('ryokan selftest --yes', 6600);
  const report = await machine.run('ryokan selftest --last --output-format json');
  const { checks } = JSON.parse(report) as { checks: { check: string; outcome: string }[] };
  const passed = checks.filter(({ outcome }) => outcome === 'passed');
  expect(new Set(passed.map(({ check }) => check))).toEqual(
    new Set(['kvm', 'preset', 'cpu', 'write', 'snapshot', 'backup', 'container']),
  );
  expect(passed).toContainEqual(expect.objectContaining({ title: "Run a container on 'local-lvm'" }));
  expect(checks.filter(({ outcome }) => outcome !== 'passed' && outcome !== 'info')).toMatchObject([
    { check: 'migration', outcome: 'skipped' },
  ]);
});
