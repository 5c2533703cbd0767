/** Connects the `acme-client` library to the node's HTTP client. Only workers may call this: its settings are global. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Client, ClientOptions } from 'acme-client';
import type { ConfigStore } from '../../config-store/store.ts';
import type { AcmeAccount } from './accounts.ts';
import { acmeRequest, parseJsonObject } from './directory.ts';
import { Pacing, RetryLaterError } from './pacing.ts';

export type { Client as AcmeClient };

/** The library and its dependencies are large, so they are loaded on first use. */
const loadLibrary = async () => (await import('acme-client')).default;

export interface AcmeConnection extends Pick<AcmeAccount, 'directory' | 'key'> {
  readonly location?: string;
  readonly binding?: ClientOptions['externalAccountBinding'];
}

/** Runs `work` with a client for the account. An error of the server becomes a RyokanError. */
export async function withAcmeClient<T>(
  store: ConfigStore,
  { directory, key, location, binding }: AcmeConnection,
  signal: AbortSignal,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const library = await loadLibrary();
  const pacing = new Pacing(signal);
  // The library's polling swallows errors, so a rate limit has to end the work from outside.
  const rateLimit = new AbortController();
  // The adapter also bypasses the library's retries, which would sleep for hours after a rate limit.
  library.axios.defaults.adapter = async (config) => {
    rateLimit.signal.throwIfAborted();
    const { url = '' } = config;
    const request = () =>
      acmeRequest(store, url, {
        method: config.method === 'post' ? 'POST' : config.method === 'head' ? 'HEAD' : 'GET',
        headers: config.method === 'post' ? { 'content-type': 'application/jose+json' } : {},
        body: typeof config.data === 'string' ? config.data : undefined,
        // Only root@pam can register an account, and with it the address of the server.
        reach: 'any',
        signal,
      });
    const { status, statusText, headers, body } = await pacing.send(url, request).catch((error: unknown) => {
      if (error instanceof RetryLaterError) rateLimit.abort(error);
      throw error;
    });
    const plainHeaders = Object.entries(headers).map(([name, value]) => [name, String(value)]);
    return {
      status,
      statusText,
      headers: Object.fromEntries(plainHeaders),
      // The library puts the whole body of an error page into its message.
      data: parseJsonObject(body) ?? (status < 400 ? body : body.slice(0, 500)),
      config,
    };
  };
  const client = new library.Client({
    directoryUrl: directory,
    accountKey: key,
    ...(location === undefined ? {} : { accountUrl: location }),
    ...(binding === undefined ? {} : { externalAccountBinding: binding }),
    // Polls for about five minutes.
    backoffMin: 500,
    backoffMax: 5000,
    backoffAttempts: 60,
  });
  try {
    // The library's polling does not know the signal.
    return await Promise.race([work(client), rejectOnAbort(signal), rejectOnAbort(rateLimit.signal)]);
  } catch (cause) {
    if (cause instanceof RyokanError || signal.aborted) throw cause;
    throw new RyokanError('failed', msg`[certificate.refused] the ACME request failed: ${textOf(cause)}`, {
      cause,
    });
  }
}

const rejectOnAbort = (signal: AbortSignal): Promise<never> =>
  new Promise((_resolve, reject) =>
    signal.addEventListener('abort', () => reject(signal.reason), { once: true }),
  );

/** Returns a certificate signing request in PEM format. */
export async function createCsr(domains: readonly string[], key: string): Promise<Buffer> {
  // A common name has at most 64 characters (RFC 5280, appendix A.1).
  const commonName = domains.find((domain) => domain.length <= 64);
  const subject = { altNames: [...domains], ...(commonName === undefined ? {} : { commonName }) };
  return (await (await loadLibrary()).crypto.createCsr(subject, key))[1];
}
