/** OCI registries, by skopeo: it runs in a sandbox with the network, and can write to nothing but its folder. */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, uploadFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { demandReach, type Reach } from '../../host/net/egress-policy.ts';
import { proxySocket, withEgressProxy } from '../../host/net/egress-proxy.ts';
import type { DataPaths } from '../../host/paths.ts';
import { ExecError, type RunOptions, run } from '../../host/process/exec.ts';
import { type Sandbox, sandboxed } from '../../host/process/sandbox.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { demandUntaken, type IncomingServices, newStagingPath } from '../uploads/incoming.ts';
import { stagedFileUndo } from '../uploads/undos.ts';

const skopeo = '/usr/bin/skopeo';

/** Registries take some seconds for long lists of tags (ms). */
const longestQuery = 60_000;

/** As Docker does: what this machine offers to itself needs no certificate. */
const isLocal = (reference: string): boolean => /^(localhost|127(\.\d+){3})(:\d+)?\//.test(reference);

/** The caller of a request to a registry, and the addresses that are permitted for it. */
export interface RegistryAccess {
  readonly paths: DataPaths;
  readonly reach: Reach;
}

/**
 * Tags of a repository. Rejects with 'failed' and what the registry said, with 'forbidden' for an address that is out
 * of the caller's reach.
 */
export async function repositoryTags(
  access: RegistryAccess,
  reference: string,
  signal: AbortSignal,
): Promise<string[]> {
  const args = ['list-tags', `--tls-verify=${!isLocal(reference)}`, `docker://${reference}`];
  const { stdout } = await runSkopeo(access, reference, args, {}, { signal, timeout: longestQuery });
  const { Tags } = JSON.parse(stdout) as { Tags?: unknown };
  return Array.isArray(Tags) ? Tags.filter((tag): tag is string => typeof tag === 'string') : [];
}

export interface PullParams {
  readonly storage: string;
  readonly reference: string;
  readonly filename?: string;
}

/** `registry.example.com/team/app:1.0` is kept as app_1.0.tar. */
function pulledName({ reference, filename }: PullParams): string {
  const name = filename ?? (reference.split('/').at(-1) ?? reference).replace(':', '_');
  return uploadFileName('vztmpl', name.endsWith('.tar') ? name : `${name}.tar`);
}

export async function checkPull({ storage }: IncomingServices, params: PullParams): Promise<void> {
  storage.demandContent(params.storage, 'vztmpl');
  await demandUntaken(storage, formatVolumeId(params.storage, `vztmpl/${pulledName(params)}`));
}

/** The task: fetches the image for this machine's processor and makes it a volume. */
export async function pullImage(
  services: IncomingServices,
  params: PullParams,
  reach: Reach,
  task: TaskContext,
): Promise<void> {
  const { storage, paths } = services;
  const { reference } = params;
  const folder = await newStagingPath(storage, paths, { storage: params.storage, content: 'vztmpl' });
  task.undo(stagedFileUndo, { path: folder });
  await mkdir(folder, { mode: 0o700 });
  try {
    task.log(msg('templates.pulling')`pulling ${reference}`);
    const args = ['--tmpdir', '/folder', 'copy', `--src-tls-verify=${!isLocal(reference)}`];
    await runSkopeo(
      { paths, reach },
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

/** What a client of registries reads of the system: names, certificates, settings of registries. */
const systemFiles = ['/etc/resolv.conf', '/etc/hosts', '/etc/nsswitch.conf', '/etc/ssl', '/etc/containers'];

/** The bundle stands beside that of the daemon and the worker. */
const relay = fileURLToPath(new URL('./egress-relay.js', import.meta.url));

interface SkopeoSandbox {
  readonly write?: Readonly<Record<string, string>>;
}

type SkopeoOptions = Pick<RunOptions, 'signal' | 'timeout' | 'onLine'>;

/**
 * A registry can send its clients on to any address, for tokens and for layers. So skopeo has the node's network only
 * for callers who reach all of it; for others it has none but the way through the proxy.
 */
async function runSkopeo(
  { paths, reach }: RegistryAccess,
  reference: string,
  args: readonly string[],
  sandbox: SkopeoSandbox,
  options: SkopeoOptions,
) {
  // Whether an image may be used is the caller's decision; the folder of its settings may not be there.
  const command = [skopeo, '--insecure-policy', ...args];
  if (reach === 'any') {
    return runSandboxed(reference, { read: {}, network: true, ...sandbox }, command, options);
  }
  const host = registryHost(reference);
  if (host !== undefined) await demandReach(host, reach);
  return withEgressProxy(reach, { folder: paths.run }, (socket) => {
    const read = { '/program/node': process.execPath, '/program/relay.mjs': relay };
    const write = { ...sandbox.write, [proxySocket]: socket };
    return runSandboxed(
      reference,
      { read, write },
      ['/program/node', '/program/relay.mjs', ...command],
      options,
    );
  });
}

/** `registry.example.com:5000/team/app`; undefined for a name at the registry that programs take without one. */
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
    const said = /msg="((?:[^"\\]|\\.)*)"/.exec(error.stderr)?.[1]?.replace(/\\(.)/g, '$1');
    throw new RyokanError(
      'failed',
      msg(
        'templates.pullFailed',
      )`The image '${reference}' could not be pulled from its registry: ${said ?? error.message}`,
      {
        cause: error,
      },
    );
  }
}
