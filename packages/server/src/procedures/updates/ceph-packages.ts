/** Installs Ceph from the machine's apt repositories, which may offer a newer release than Debian's. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { syncLocalFiles } from '../../ceph/config/local-files.ts';
import { run } from '../../host/process/exec.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type AptServices, aptEnvironment, withAptLock } from './apt.ts';
import { assertNotInstalling, installPackages } from './install.ts';
import { refreshLists } from './refresh.ts';

const packages = ['ceph-common', 'ceph-mon', 'ceph-mgr', 'ceph-osd', 'ceph-mds', 'ceph-fuse'];
/** A separate package since Ceph 17, which some builds of ceph-osd only recommend. */
const volumePackage = 'ceph-volume';

const majorVersions: Readonly<Record<string, number>> = {
  pacific: 16,
  quincy: 17,
  reef: 18,
  squid: 19,
  tentacle: 20,
};

export interface CephInstallOptions {
  readonly version?: string | undefined;
  readonly repository?: string | undefined;
}

/** Returns the version that the package has after an installation without upgrades, from `apt-cache policy`. */
export function versionAfterInstall(policy: string): string | undefined {
  const field = (name: string) => new RegExp(`^ +${name}: (?:\\d+:)?(\\d\\S*)`, 'm').exec(policy)?.[1];
  return field('Installed') ?? field('Candidate');
}

/** Returns `offered`. Throws if it is missing or not of the `wanted` release. */
export function requireRelease(offered: string | undefined, wanted: string | undefined): string {
  if (offered === undefined)
    throw new RyokanError(
      'state',
      msg`[ceph.noPackages] no repository of this node has Ceph. Enable Debian's main repository`,
    );
  if (wanted === undefined || majorVersions[wanted] === Number.parseInt(offered, 10)) return offered;
  throw new RyokanError(
    'state',
    msg`[ceph.otherRelease] this node has or would get Ceph ${offered}, which is not the release '${wanted}'. Add a repository for that release in /etc/apt/sources.list.d. An installed Ceph is upgraded with the node's updates`,
  );
}

export async function installCeph(
  services: AptServices,
  { version, repository = 'manual' }: CephInstallOptions,
  task: TaskContext,
): Promise<void> {
  if (!['manual', 'offline'].includes(repository))
    task.warn(
      msg`[ceph.repositoryIgnored] Ryokan does not add the repository '${repository}'. It uses the repositories that the node already has`,
    );
  // An unrelated repository that is unreachable must not prevent the installation.
  if (repository !== 'offline')
    await refreshLists(services, { quiet: true }, task).catch((error: unknown) => task.warn(textOf(error)));
  await withAptLock(services, task.signal, async () => {
    assertNotInstalling(services);
    const versionOf = async (name: string) =>
      versionAfterInstall(
        (await run('apt-cache', ['policy', name], { env: aptEnvironment(services) })).stdout,
      );
    const offered = requireRelease(await versionOf('ceph-mon'), version);
    task.log(msg`[ceph.installing] Installing Ceph ${offered}`);
    await installPackages(
      services,
      (await versionOf(volumePackage)) ? [...packages, volumePackage] : packages,
      task,
    );
  });
  await syncLocalFiles(services);
}
