/**
 * Accesses OCI registries through skopeo, which runs in a sandbox with network access and can write only to
 * its own directory.
 */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, uploadFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { installedPath } from '../../host/install-layout.ts';
import { assertEgressAllowed, type EgressPolicy } from '../../host/net/egress-policy.ts';
import { proxySocket, withEgressProxy } from '../../host/net/egress-proxy.ts';
import type { DataPaths } from '../../host/paths.ts';
import { ExecError, type RunOptions, run } from '../../host/process/exec.ts';
import { nodeMounts, type Sandbox, sandboxed, sandboxNode } from '../../host/process/sandbox.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { assertVolumeAbsent, type IncomingServices, newStagingPath } from '../uploads/incoming.ts';
import { stagedFileUndo } from '../uploads/undos.ts';

const skopeo = '/usr/bin/skopeo';

/** Registries can take several seconds to return a long list of tags. */
const queryTimeoutMs = 60_000;

/** As in Docker, a registry on localhost does not need a valid certificate. */
const isLocal = (reference: string): boolean => /^(localhost|127(\.\d+){3})(:\d+)?\//.test(reference);

/** Context of a registry request, including the addresses that the caller may connect to. */
export interface RegistryAccess {
  readonly paths: DataPaths;
  readonly store: ConfigStore;
  readonly reach: EgressPolicy;
}

/**
 * Returns the tags of a repository. Rejects with 'failed' and the registry's error message, or with
 * 'forbidden' if the caller may not connect to the address.
 */
export async function repositoryTags(
  access: RegistryAccess,
  reference: string,
  signal: AbortSignal,
): Promise<string[]> {
  const args = ['list-tags', `--tls-verify=${!isLocal(reference)}`, `docker://${reference}`];
  const { stdout } = await runSkopeo(access, reference, args, {}, { signal, timeout: queryTimeoutMs });
  const { Tags } = JSON.parse(stdout) as { Tags?: unknown };
  return Array.isArray(Tags) ? Tags.filter((tag): tag is string => typeof tag === 'string') : [];
}

export interface PullParams {
  readonly storage: string;
  readonly reference: string;
  readonly filename?: string;
}

/**
 * Returns the file name for a pulled image. For example, `registry.example.com/team/app:1.0` is stored as
 * app_1.0.tar.
 */
function pulledName({ reference, filename }: PullParams): string {
  const name = filename ?? (reference.split('/').at(-1) ?? reference).replace(':', '_');
  return uploadFileName('vztmpl', name.endsWith('.tar') ? name : `${name}.tar`);
}

export async function checkPull({ storage }: IncomingServices, params: PullParams): Promise<void> {
  storage.assertContentAllowed(params.storage, 'vztmpl');
  await assertVolumeAbsent(storage, formatVolumeId(params.storage, `vztmpl/${pulledName(params)}`));
}

/** Runs the pull task, which downloads the image for this node's architecture and stores it as a volume. */
export async function pullImage(
  services: IncomingServices,
  params: PullParams,
  reach: EgressPolicy,
  task: TaskContext,
): Promise<void> {
  const { storage, paths, store } = services;
  const { reference } = params;
  const folder = await newStagingPath(storage, paths, { storage: params.storage, content: 'vztmpl' });
  task.undo(stagedFileUndo, { path: folder });
  await mkdir(folder, { mode: 0o700 });
  try {
    task.log(msg('templates.pulling')`pulling ${reference}`);
    const args = ['--tmpdir', '/folder', 'copy', `--src-tls-verify=${!isLocal(reference)}`];
    await runSkopeo(
      { paths, store, reach },
      reference,
      [...args, `docker://${reference}`, 'oci-archive:/folder/image.tar:latest'],
      {
        write: { '/folder': folder },
      },
      {
        signal: task.signal,
        onLine: (line) => task.log(line.slice(0, 500)),
      },
    );
    const volid = await storage.adopt(
      params.storage,
      'vztmpl',
      pulledName(params),
      join(folder, 'image.tar'),
      task,
    );
    task.progress(1);
    task.log(msg('storage.volumeCreated')`created volume '${volid}'`);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Host files that a registry client needs for name resolution, certificates and registry settings. */
const systemFiles = ['/etc/resolv.conf', '/etc/hosts', '/etc/nsswitch.conf', '/etc/ssl', '/etc/containers'];

const relay = installedPath('egress-relay.js');

interface SkopeoSandbox {
  readonly write?: Readonly<Record<string, string>>;
}

type SkopeoOptions = Pick<RunOptions, 'signal' | 'timeout' | 'onLine'>;

/**
 * Runs skopeo. A registry can redirect its clients to any address for tokens and layers. skopeo therefore
 * gets the host network only if the caller may connect to every address and no HTTP proxy is set. Otherwise
 * skopeo can reach the network only through the egress proxy.
 */
async function runSkopeo(
  { paths, store, reach }: RegistryAccess,
  reference: string,
  args: readonly string[],
  sandbox: SkopeoSandbox,
  options: SkopeoOptions,
) {
  // Skip the signature policy. The caller decides whether to trust an image, and the policy directory may not
  // exist.
  const command = [skopeo, '--insecure-policy', ...args];
  const upstream = isLocal(reference) ? undefined : datacenterOption(store, 'http_proxy');
  if (reach === 'any' && upstream === undefined) {
    return runSandboxed(reference, { read: {}, network: true, ...sandbox }, command, options);
  }
  const host = registryHost(reference);
  if (host !== undefined) await assertEgressAllowed(host, reach);
  return withEgressProxy(
    reach,
    { folder: paths.run },
    (socket) => {
      const read = { ...nodeMounts(), '/program/relay.mjs': relay };
      const write = { ...sandbox.write, [proxySocket]: socket };
      return runSandboxed(
        reference,
        { read, write },
        [sandboxNode, '/program/relay.mjs', ...command],
        options,
      );
    },
    upstream,
  );
}

/**
 * Returns the host of a reference such as `registry.example.com:5000/team/app`, or undefined if the reference
 * uses the default registry.
 */
function registryHost(reference: string): string | undefined {
  const [first = '', ...rest] = reference.split('/');
  if (rest.length === 0 || !/[.:]|^localhost$/.test(first)) return undefined;
  return first.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
}

async function runSandboxed(
  reference: string,
  sandbox: Sandbox,
  [program = '', ...args]: readonly string[],
  options: SkopeoOptions,
) {
  const command = await sandboxed({ tryRead: systemFiles, ...sandbox }, program, args);
  try {
    return await run(command.program, command.args, options);
  } catch (error) {
    if (!(error instanceof ExecError) || options.signal?.aborted) throw error;
    const registryMessage = /msg="((?:[^"\\]|\\.)*)"/.exec(error.stderr)?.[1]?.replace(/\\(.)/g, '$1');
    throw new RyokanError(
      'failed',
      msg(
        'templates.pullFailed',
      )`The image '${reference}' could not be pulled from its registry: ${registryMessage ?? error.message}`,
      {
        cause: error,
      },
    );
  }
}
