/** Runs skopeo against a registry, in a sandbox with network access that can write only to its own directory. */
import { mkdir, open, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatImageReference, type ImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { installedPath } from '../../../host/install-layout.ts';
import { assertEgressAllowed, type EgressPolicy } from '../../../host/net/egress-policy.ts';
import { proxySocket, withEgressProxy } from '../../../host/net/egress-proxy.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { ExecError, type RunOptions, type RunResult, run } from '../../../host/process/exec.ts';
import { nodeMounts, type Sandbox, sandboxed, sandboxNode } from '../../../host/process/sandbox.ts';
import { ownStagingPath } from '../uploads/staging.ts';
import {
  basicCredentials,
  connectionTo,
  isLocalRegistry,
  type RegistryConnection,
  type RegistryUser,
} from './registries.ts';

export interface RegistryServices {
  readonly paths: DataPaths;
  readonly store: ConfigStore;
}

/** On whose behalf the node contacts a registry. */
export interface RegistryClient {
  /** The addresses that the user may make the node connect to. */
  readonly reach: EgressPolicy;
  /** Decides which stored logins apply. */
  readonly caller: RegistryUser;
}

export interface SkopeoCall extends Pick<RunOptions, 'signal' | 'timeout' | 'onLine' | 'onData'> {
  readonly command: 'copy' | 'inspect' | 'list-tags';
  /** The options and operands that follow the connection options. */
  readonly args: readonly string[];
  readonly write?: Readonly<Record<string, string>>;
}

/** Host files that a registry client needs for name resolution, certificates and registry settings. */
const systemFiles = ['/etc/resolv.conf', '/etc/hosts', '/etc/nsswitch.conf', '/etc/ssl', '/etc/containers'];

/** Rejects with 'failed' and the registry's error message, or with 'forbidden' if the address is out of reach. */
export async function runSkopeo(
  services: RegistryServices,
  client: RegistryClient,
  reference: ImageReference,
  { command, args, write = {}, ...options }: SkopeoCall,
): Promise<RunResult> {
  const { registry } = reference;
  const connection = connectionTo(services.store, registry, client.caller);
  const side = command === 'copy' ? 'src-' : '';
  // The user decides whether to trust an image, and the directory of the signature policy may not exist.
  const words = [
    ...['/usr/bin/skopeo', '--insecure-policy', command, `--${side}tls-verify=${!connection.insecure}`],
    ...(connection.login ? [`--${side}authfile=/proc/self/fd/0`] : []),
    ...(connection.ca ? [`--${side}cert-dir=/certificates`] : []),
    ...args,
  ];
  try {
    return await withConnectionFiles(services.paths.run, registry, connection, (read, stdin) =>
      withNetwork(
        services,
        client.reach,
        registry,
        { read, write },
        words,
        async (sandbox, [program = '', ...rest]) => {
          const call = await sandboxed({ tryRead: systemFiles, ...sandbox }, program, rest);
          return run(call.program, call.args, { ...options, ...(stdin === undefined ? {} : { stdin }) });
        },
      ),
    );
  } catch (cause) {
    if (!(cause instanceof ExecError) || options.signal?.aborted) throw cause;
    const text = msg`[templates.pullFailed] the image '${formatImageReference(reference)}' could not be pulled from its registry: ${explain(cause, registry, connection)}`;
    throw new RyokanError('failed', text, { cause });
  }
}

/** The login is passed as a file without a name on stdin, so that it is in no process list and survives no crash. */
async function withConnectionFiles<T>(
  parent: string,
  registry: string,
  { login, ca }: RegistryConnection,
  work: (read: Sandbox['read'], stdin: number | undefined) => Promise<T>,
): Promise<T> {
  if (!login && !ca) return work({}, undefined);
  const folder = ownStagingPath(parent);
  await mkdir(folder, { mode: 0o700 });
  try {
    if (ca) await writeFile(join(folder, 'ca.crt'), ca);
    const file = await open(join(folder, 'auth'), 'wx+', 0o600);
    try {
      await rm(join(folder, 'auth'));
      const auth = login && basicCredentials(login);
      await file.writeFile(JSON.stringify({ auths: { [registry]: { auth } } }));
      return await work({ '/certificates': folder }, file.fd);
    } finally {
      await file.close();
    }
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * A registry can redirect its clients to any address for tokens and layers. skopeo therefore gets the host network
 * only if the user may connect to every address and no HTTP proxy is set. Otherwise it goes through the egress proxy.
 */
async function withNetwork<T>(
  { paths, store }: RegistryServices,
  reach: EgressPolicy,
  registry: string,
  sandbox: Sandbox,
  words: readonly string[],
  work: (sandbox: Sandbox, words: readonly string[]) => Promise<T>,
): Promise<T> {
  const upstream = isLocalRegistry(registry) ? undefined : datacenterOption(store, 'http_proxy');
  if (reach === 'any' && upstream === undefined) return work({ ...sandbox, network: true }, words);
  await assertEgressAllowed(registry.replace(/:\d+$/, ''), reach);
  const throughProxy = (socket: string) => {
    const read = { ...sandbox.read, ...nodeMounts(), '/program/relay.mjs': installedPath('egress-relay.js') };
    const write = { ...sandbox.write, [proxySocket]: socket };
    return work({ read, write }, [sandboxNode, '/program/relay.mjs', ...words]);
  };
  return withEgressProxy(reach, { folder: paths.run }, throughProxy, upstream);
}

/** Adds what to do to skopeo's message. */
function explain(
  error: ExecError,
  registry: string,
  { login, isLoginWithheld }: RegistryConnection,
): AnyText {
  const quoted = [...error.stderr.matchAll(/msg="((?:[^"\\]|\\.)*)"/g)].at(-1)?.[1];
  const message = quoted?.replace(/\\n/g, ' ').replace(/\\(.)/g, '$1') ?? error.message;
  // A registry may quote the request's header. Masking the plain password would reveal it wherever it is a known word.
  const header = login && basicCredentials(login);
  const detail = (header ? message.replaceAll(header, '***') : message).trim().slice(0, 600);
  if (/x509: /.test(detail))
    return msg`[oci.untrustedCertificate] ${detail}. If the registry has a private CA, store its certificate with 'ryokan registry set ${registry} --ca'`;
  if (/server gave HTTP response to HTTPS client/.test(detail))
    return msg`[oci.plainHttp] ${detail}. To use this registry without encryption, run 'ryokan registry set ${registry} --insecure'`;
  if (!/unauthorized|authentication required|denied|toomanyrequests|invalid username/i.test(detail))
    return detail;
  if (login)
    return msg`[oci.loginRefused] ${detail}. Check the name of the image, and the login of '${login.username}'`;
  return isLoginWithheld
    ? msg`[oci.loginWithheld] ${detail}. The login for '${registry}' is not shared with you. Ask an administrator to share it or to pull the image`
    : msg`[oci.loginNeeded] ${detail}. Check the name of the image, or store a login with 'ryokan registry set ${registry} --username NAME --password'`;
}
