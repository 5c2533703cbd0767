/** Opens LDAP connections. Handles failover to the second server, TLS, timeouts and binding as bind_dn. */
import { isIP } from 'node:net';
import { type ConnectionOptions, connect as connectTls, type SecureVersion, TLSSocket } from 'node:tls';
import { RyokanError } from '@ryokan/api/errors.ts';
import { joinTexts, msg, type Text } from '@ryokan/api/text.ts';
import { Client, ResultCodeError } from 'ldapts';
import { verificationCode } from '../../../host/net/connection-error.ts';
import { connectDirectly, withTimeLimit } from '../../../host/net/sockets.ts';
import { certificateAuthorities, readPemSetting } from '../certificate-files.ts';
import { DirectoryProblem, describeDirectoryError, noStartTls, untrustedCertificate } from './explain.ts';
import { type DirectorySettings, serverUrl } from './settings.ts';

export interface DirectoryLimits {
  /** Connection timeout per server in ms, including the TLS handshake. */
  readonly connect: number;
  /** Timeout for each response in ms. */
  readonly answer: number;
}

export interface DirectoryConnection {
  readonly client: Client;
  /** URL of the connected server, such as `ldaps://ldap.example:636`. */
  readonly url: string;
  readonly security: 'verified' | 'unverified' | 'plain';
  /** SHA-256 fingerprint of the server's certificate, if the connection uses TLS. */
  readonly fingerprint: string | undefined;
}

/**
 * Opens a connection, runs `work` and closes the connection. If no server is reachable, throws RyokanError
 * 'failed' with the cause and a suggested fix for each server. Errors from `work` propagate unchanged.
 */
export async function withDirectory<T>(
  settings: DirectorySettings,
  limits: DirectoryLimits,
  work: (connection: DirectoryConnection) => Promise<T>,
): Promise<T> {
  const connection = await connectWithFailover(settings, limits);
  try {
    return await work(connection);
  } finally {
    await connection.client.unbind().catch(() => {});
  }
}

/** Binds as bind_dn, or stays anonymous if it is not set. Throws RyokanError 'failed' if the bind fails. */
export async function bindService(
  { client, url }: DirectoryConnection,
  settings: DirectorySettings,
): Promise<void> {
  const { realm, bindDn, password = '' } = settings;
  if (bindDn === undefined) return;
  // A bind with an empty password succeeds as an anonymous bind, and later searches would find nothing.
  if (password === '') {
    throw new RyokanError(
      'failed',
      msg`[access.bindPasswordMissing] realm '${realm}': bind_dn is set, but there is no password for it`,
    );
  }
  try {
    await client.bind(bindDn, password);
  } catch (error) {
    throw directoryError(settings, url, error);
  }
}

/** Wraps an LDAP error in RyokanError 'failed'. A RyokanError is returned unchanged. */
export function directoryError({ realm }: DirectorySettings, url: string, error: unknown): RyokanError {
  if (error instanceof RyokanError) return error;
  return new RyokanError(
    'failed',
    msg`[access.ofRealm] realm '${realm}': ${describeDirectoryError(url, error)}`,
    {
      cause: error,
    },
  );
}

async function connectWithFailover(
  settings: DirectorySettings,
  limits: DirectoryLimits,
): Promise<DirectoryConnection> {
  const failures: Text[] = [];
  let cause: unknown;
  for (const server of settings.servers) {
    const url = serverUrl(settings, server);
    try {
      return await openWithFallback(settings, server, limits);
    } catch (error) {
      if (error instanceof RyokanError) throw error;
      cause = error;
      failures.push(describeDirectoryError(url, error));
    }
  }
  throw new RyokanError(
    'failed',
    msg`[access.ofRealm] realm '${settings.realm}': ${joinTexts(failures, '; ')}`,
    { cause },
  );
}

/** Time for which a login waits until a verified server is recorded. If that fails, the next connection repeats it. */
const recordWaitMs = 1000;

async function openWithFallback(
  settings: DirectorySettings,
  server: string,
  limits: DirectoryLimits,
): Promise<DirectoryConnection> {
  const fallback = settings.fallbacks.get(server);
  const attempt = { hasConnected: false };
  const connection = await open(settings, server, limits, attempt).catch((error: unknown) => {
    // A RyokanError can be about a client certificate, which a plain connection does not need.
    const mayWorkInPlain = attempt.hasConnected || error instanceof RyokanError;
    if (fallback !== 'plain' || !mayWorkInPlain) throw error;
    return open({ ...settings, mode: 'ldap' }, server, limits, attempt);
  });
  if (fallback && connection.security === 'verified' && settings.onVerified)
    await withTimeout(recordWaitMs, settings.onVerified(server)).catch(() => {});
  return connection;
}

async function open(
  settings: DirectorySettings,
  server: string,
  limits: DirectoryLimits,
  attempt: { hasConnected: boolean },
): Promise<DirectoryConnection> {
  const { mode, port, reach } = settings;
  const url = serverUrl(settings, server);
  const tls = mode === 'ldap' ? undefined : await tlsOptions(settings, server);
  const socket = await withTimeLimit(limits.connect, undefined, (signal) =>
    connectDirectly({ server, port, reach }, signal, mode === 'ldaps' ? tls : undefined),
  );
  attempt.hasConnected = true;
  let secure = socket instanceof TLSSocket ? socket : undefined;
  const serverTls = { ...tls, host: server, ...(isIP(server) ? {} : { servername: server }) };
  // Allow only one connection. The client would otherwise reconnect automatically without StartTLS and send
  // the next password in cleartext.
  const client = new Client({
    url,
    timeout: limits.answer,
    strictDN: false,
    createConnection: once(() => socket),
    createSecureConnection: once(() => {
      secure ??= connectTls({ ...serverTls, socket });
      return secure;
    }),
  });
  try {
    await withTimeout(limits.connect, establish(client, mode));
    return { client, url, ...checkCertificate(settings, server, secure) };
  } catch (error) {
    await client.unbind().catch(() => {});
    socket.destroy();
    throw error;
  }
}

/** Throws DirectoryProblem if the settings do not allow sending a password to this server. */
function checkCertificate(
  { verify, fingerprints, fallbacks }: DirectorySettings,
  server: string,
  socket: TLSSocket | undefined,
): Pick<DirectoryConnection, 'security' | 'fingerprint'> {
  if (!socket) return { security: 'plain', fingerprint: undefined };
  const fingerprint = socket.getPeerCertificate().fingerprint256;
  if (socket.authorized || fingerprints.includes(fingerprint)) return { security: 'verified', fingerprint };
  if (!verify || fallbacks.has(server)) return { security: 'unverified', fingerprint };
  throw new DirectoryProblem((url) => untrustedCertificate(url, verificationCode(socket), fingerprint));
}

/** Proves that the server responds. Sends StartTLS or reads the root DSE, which needs no authentication. */
async function establish(client: Client, mode: DirectorySettings['mode']): Promise<void> {
  if (mode === 'ldap+starttls')
    await client.startTLS().catch((error: unknown) => {
      throw error instanceof ResultCodeError ? new DirectoryProblem(noStartTls) : error;
    });
  else
    await client
      .search('', { scope: 'base', attributes: ['1.1'], filter: '(objectClass=*)' })
      .catch(ignoreResultError);
}

/** Ignores LDAP result errors, because a rejected search still proves that the server is reachable. */
function ignoreResultError(error: unknown): void {
  if (error instanceof Error && 'code' in error && typeof error.code === 'number') return;
  throw error;
}

function once<F extends (...args: never[]) => unknown>(connect: F): F {
  let used = false;
  return ((...args: Parameters<F>) => {
    if (used) throw new Error('the server closed the connection');
    used = true;
    return connect(...args);
  }) as F;
}

/** Rejects with ETIMEDOUT if `work` does not finish in time. */
async function withTimeout<T>(milliseconds: number, work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<never>((_, reject) => {
    const error = Object.assign(new Error(`no connection within ${milliseconds / 1000} s`), {
      code: 'ETIMEDOUT',
    });
    timer = setTimeout(() => reject(error), milliseconds);
  });
  try {
    return await Promise.race([work, limit]);
  } finally {
    clearTimeout(timer);
    work.catch(() => {});
  }
}

const versions: Readonly<Record<string, SecureVersion>> = {
  tlsv1: 'TLSv1',
  tlsv1_1: 'TLSv1.1',
  tlsv1_2: 'TLSv1.2',
  tlsv1_3: 'TLSv1.3',
};

async function tlsOptions(settings: DirectorySettings, server: string): Promise<ConnectionOptions> {
  const { realm, verify, capath, cert, certkey, sslversion } = settings;
  const version = sslversion === undefined ? undefined : versions[sslversion];
  const read = (path: string, setting: string) => readPemSetting(realm, path, setting);
  const needsAuthorities = verify && settings.fingerprints.length === 0 && !settings.fallbacks.has(server);
  const ca = await certificateAuthorities(realm, capath).catch((error: unknown) => {
    if (needsAuthorities) throw error;
    return [];
  });
  return {
    // `checkCertificate` decides, because it also knows the fingerprints.
    rejectUnauthorized: false,
    ca,
    ...(cert === undefined ? {} : { cert: await read(cert, 'cert') }),
    ...(cert === undefined ? {} : { key: await read(certkey ?? cert, 'certkey') }),
    ...(version === undefined ? {} : { minVersion: version, maxVersion: version }),
  };
}
