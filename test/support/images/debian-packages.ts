/**
 * Debian helpers for building test images: installed package versions, the local mirror and the kernel
 * package.
 */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { hostDebian as readHostDebian } from '../../../packages/server/src/launch/builders/host-debian.ts';

/** Debian release of this machine, from os-release(5). Test images use the same release. */
export const hostDebian = readHostDebian();

/**
 * Returns `<name> <version>` for each package, in the given order. Throws an error with the install command
 * if any package is missing.
 */
export async function packageVersions(names: readonly string[]): Promise<string[]> {
  // biome-ignore lint/suspicious/noTemplateCurlyInString: these are dpkg-query placeholders
  const format = '${Package} ${db:Status-Abbrev} ${Version}\\n';
  const { stdout } = await run('dpkg-query', ['-W', '-f', format, ...names], { okCodes: [0, 1] });
  const installed = new Map(
    stdout
      .split('\n')
      .map((line) => line.split(/\s+/))
      .filter(([, status]) => status === 'ii')
      .map(([name, , version]) => [name, version]),
  );
  const missing = names.filter((name) => !installed.has(name));
  if (missing.length > 0) {
    throw new Error(
      `Debian packages for the test images are missing. Run: apt-get install ${missing.join(' ')}`,
    );
  }
  return names.map((name) => `${name} ${installed.get(name)}`);
}

/**
 * Returns the Debian mirror that apt uses on this machine. Undefined means that debootstrap should use its
 * default.
 */
export async function debianMirror(): Promise<string | undefined> {
  const { stdout } = await run('apt-get', [
    'indextargets',
    ...['--format', '$(RELEASE) $(COMPONENT) $(REPO_URI)', 'Created-By: Packages'],
  ]);
  const lines = stdout.split('\n').map((line) => line.split(' '));
  return lines.find(([suite, component]) => suite === hostDebian.suite && component === 'main')?.[2];
}

export interface KernelPackage {
  /** Package name including the kernel release, such as linux-image-6.1.0-1-cloud-amd64. */
  readonly name: string;
  /** Kernel release, such as 6.1.0-1-cloud-amd64. */
  readonly release: string;
  /** Package version. */
  readonly version: string;
}

/** Returns the kernel package that the linux-image-cloud-amd64 metapackage currently depends on. */
export async function cloudKernel(): Promise<KernelPackage> {
  const { stdout } = await run('apt-cache', ['depends', '--important', 'linux-image-cloud-amd64']);
  const name = /Depends: (linux-image-[0-9]\S+)/.exec(stdout)?.[1];
  if (name === undefined) throw new Error('apt knows no linux-image-cloud-amd64. Run: apt-get update');
  const show = await run('apt-cache', ['show', '--no-all-versions', name]);
  const version = /^Version: (.*)$/m.exec(show.stdout)?.[1] ?? '';
  return { name, release: name.slice('linux-image-'.length), version };
}

/**
 * Downloads the kernel package and unpacks it into `directory`, which then contains boot/vmlinuz-RELEASE and
 * lib/modules/RELEASE.
 */
export async function unpackKernel(kernel: KernelPackage, directory: string): Promise<void> {
  await run('apt-get', ['download', `${kernel.name}=${kernel.version}`], {
    cwd: directory,
    timeout: 120_000,
  });
  const file = (await readdir(directory)).find((entry) => entry.endsWith('.deb'));
  if (file === undefined) throw new Error(`apt-get download ${kernel.name} left no package`);
  await run('dpkg-deb', ['-x', join(directory, file), directory]);
}
