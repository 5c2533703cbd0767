/**
 * Builds container templates from a distribution's packages with debootstrap, which accepts only packages
 * signed by the archive keys. Package scripts run as root in the new tree. They run in separate namespaces,
 * so any mounts and processes that they leave behind go away with the build.
 */
import { access, chmod, mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, uploadFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { assertEgressAllowed, type EgressPolicy } from '../../../host/net/egress-policy.ts';
import { withEgressProxy } from '../../../host/net/egress-proxy.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { assertVolumeAbsent, type IncomingServices, newStagingPath } from '../uploads/incoming.ts';
import { stagingPath } from '../uploads/staging.ts';
import { stagedFileUndo } from '../uploads/undos.ts';
import {
  type BuildHost,
  type BuildParams,
  type BuildPlan,
  BuildProgress,
  buildFailure,
  planBuild,
} from './distribution.ts';

const debootstrap = '/usr/sbin/debootstrap';
const scripts = '/usr/share/debootstrap/scripts';

/**
 * unshare options that hide the build's mounts from the host and kill all build processes when the first
 * process exits.
 */
const unshareOptions = ['--mount', '--pid', '--ipc', '--uts', '--fork', '--kill-child', '--mount-proc', '--'];

/** Paths excluded from the archive, because containers recreate them or apt downloads them again. */
const excludedKeys = ['./dev/*', './proc/*', './sys/*', './run/*', './tmp/*', './var/cache/apt/*.bin'];

export async function checkBuild({ storage }: IncomingServices, params: BuildParams): Promise<void> {
  storage.assertContentAllowed(params.storage, 'vztmpl');
  await assertDebootstrapInstalled();
  const plan = planBuild(params, await buildHost(), today());
  await access(plan.keyring).catch((cause: unknown) => {
    throw new RyokanError(
      'unsupported',
      msg`[templates.noKeyring] the packages of ${plan.distribution} cannot be verified, as the keyring ${plan.keyring} is missing. Run 'apt install ${plan.keyringPackage}' on the node`,
      { cause },
    );
  });
  await assertVolumeAbsent(storage, volidOf(params, plan));
}

/** Runs the build task. `reach` limits the addresses that may be contacted if the caller chose the mirror. */
export async function buildTemplate(
  services: IncomingServices,
  params: BuildParams,
  reach: EgressPolicy,
  task: TaskContext,
): Promise<void> {
  const { storage, paths } = services;
  const plan = planBuild(params, await buildHost(), today());
  const folder = stagingPath(paths.run);
  const archive = await newStagingPath(storage, paths, { storage: params.storage, content: 'vztmpl' });
  for (const path of [folder, archive]) task.undo(stagedFileUndo, { path });
  // The tree has the permissive modes of a root file system, so keep it in a directory that only root can
  // enter.
  const tree = join(folder, 'tree');
  await mkdir(folder, { mode: 0o700 });
  try {
    task.log(
      msg`[templates.building] building ${plan.distribution} '${plan.suite}' for ${plan.arch} from ${plan.mirror}`,
    );
    // The default mirrors of the node and the distribution are not restricted, because the caller has no
    // influence on them.
    const upstream = datacenterOption(services.store, 'http_proxy');
    await runDebootstrap(plan, tree, params.mirror === undefined ? 'any' : reach, upstream, task);
    await setUpLocales(tree, task.signal);
    await cleanTree(plan, tree);
    task.progress(0.9, msg`[templates.packing] packing`);
    await pack(tree, archive, task.signal);
    const volid = await storage.adopt(params.storage, 'vztmpl', fileOf(plan), archive, task);
    const { size } = await storage.info(volid);
    task.progress(1);
    task.log(msg`[storage.volumeCreatedWithSize] created volume '${volid}' (${readableSize(size)})`);
  } finally {
    await rm(archive, { force: true });
    await rm(folder, { recursive: true, force: true });
  }
}

async function runDebootstrap(
  plan: BuildPlan,
  tree: string,
  reach: EgressPolicy,
  upstream: string | undefined,
  task: TaskContext,
): Promise<void> {
  const progress = new BuildProgress();
  const lines: string[] = [];
  const onLine = (line: string) => {
    if (line.trim() === '') return;
    lines.push(line);
    task.log(line.slice(0, 500));
    const state = progress.parseLine(line);
    if (state) task.progress(state.fraction, state.note);
  };
  await mkdir(tree, { mode: 0o755 });
  await chmod(tree, 0o755);
  const build = (env: NodeJS.ProcessEnv) =>
    run('unshare', [...unshareOptions, debootstrap, ...plan.arguments(tree)], {
      onLine,
      signal: task.signal,
      waitForExitOnAbort: true,
      umask: 0o022,
      env,
    });
  try {
    if (reach === 'any' && upstream === undefined) await build({ ...baseEnv, ...proxyEnv() });
    else {
      await assertEgressAllowed(new URL(plan.mirror).hostname, reach);
      await withEgressProxy(
        reach,
        'loopback',
        (proxy) => build({ ...baseEnv, http_proxy: proxy, https_proxy: proxy }),
        upstream,
      );
    }
  } catch (cause) {
    if (!(cause instanceof ExecError) || task.signal.aborted) throw cause;
    throw new RyokanError('failed', buildFailure(plan, lines), { cause });
  }
}

/** Generates the locale that most SSH clients request. The default is C.UTF-8, so that non-ASCII names work. */
async function setUpLocales(tree: string, signal: AbortSignal): Promise<void> {
  for (const command of [
    ['sed', '-i', 's/^# *\\(en_US.UTF-8 \\)/\\1/', '/etc/locale.gen'],
    ['locale-gen'],
    ['update-locale', 'LANG=C.UTF-8'],
  ]) {
    const options = { env: baseEnv, signal, waitForExitOnAbort: true, umask: 0o022 };
    await run('unshare', [...unshareOptions, 'chroot', tree, ...command], options);
  }
}

const baseEnv = {
  PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
  LC_ALL: 'C.UTF-8',
  DEBIAN_FRONTEND: 'noninteractive',
};

/** Returns the proxy variables, which are the only part of the node's environment that the build needs. */
const proxyEnv = (): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(process.env).filter(([name]) => /^(https?|no)_proxy$/i.test(name)));

/** Removes build leftovers and machine-specific files, which each container generates for itself. */
async function cleanTree(plan: BuildPlan, tree: string): Promise<void> {
  const empty = async (folder: string, what: RegExp) => {
    for (const name of await readdir(join(tree, folder)).catch(() => []))
      if (what.test(name)) await rm(join(tree, folder, name), { recursive: true });
  };
  await empty('var/cache/apt/archives', /\.deb$/);
  await empty('var/lib/apt/lists', /./);
  await empty('var/log', /^(bootstrap|dpkg|alternatives)\.log$/);
  await empty('etc/ssh', /^ssh_host_/);
  await empty('etc', /^(resolv\.conf|hostname)$/);
  await writeFile(join(tree, 'etc/machine-id'), '');
  await writeFile(join(tree, 'etc/apt/sources.list'), plan.sources.map((line) => `${line}\n`).join(''));
}

async function pack(tree: string, archive: string, signal: AbortSignal): Promise<void> {
  const excluded = excludedKeys.map((pattern) => `--exclude=${pattern}`);
  const attributes = ['--numeric-owner', '--xattrs', '--xattrs-include=*', '--acls'];
  await run('tar', ['--zstd', ...attributes, ...excluded, '-cf', archive, '-C', tree, '.'], {
    signal,
    waitForExitOnAbort: true,
  });
}

async function assertDebootstrapInstalled(): Promise<void> {
  await access(debootstrap).catch((cause: unknown) => {
    throw new RyokanError(
      'unsupported',
      msg`[templates.noDebootstrap] debootstrap is not installed. Run 'apt install debootstrap' on the node`,
      {
        cause,
      },
    );
  });
}

async function buildHost(): Promise<BuildHost> {
  const text = readTextIfPresent('/etc/os-release') ?? '';
  const field = (name: string) => new RegExp(`^${name}="?([^"\n]*)"?$`, 'm').exec(text)?.[1] ?? '';
  const { stdout } = await run('dpkg', ['--print-architecture']);
  const codename = field('VERSION_CODENAME');
  return {
    id: field('ID'),
    codename,
    arch: stdout.trim(),
    suites: new Set(await readdir(scripts)),
    mirror: await hostMirror(codename),
  };
}

/** Returns the mirror that the node's apt uses for the suite, or undefined if there is none. */
async function hostMirror(suite: string): Promise<string | undefined> {
  const format = ['--format', '$(RELEASE) $(COMPONENT) $(REPO_URI)', 'Created-By: Packages'];
  const result = await run('apt-get', ['indextargets', ...format]).catch(() => undefined);
  const lines = (result?.stdout ?? '').split('\n').map((line) => line.split(' '));
  const found = lines.find(([name, component]) => name === suite && component === 'main')?.[2];
  // apt supports other transports, but debootstrap is limited to HTTP(S).
  return found !== undefined && /^https?:/.test(found) ? found : undefined;
}

const today = (): string => new Date().toISOString().slice(0, 10).replaceAll('-', '');

const fileOf = ({ filename }: BuildPlan): string => uploadFileName('vztmpl', filename);

const volidOf = ({ storage }: BuildParams, plan: BuildPlan): string =>
  formatVolumeId(storage, `vztmpl/${fileOf(plan)}`);
