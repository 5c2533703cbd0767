/**
 * The HTTP client for all requests to OpenID providers. A provider can point the node at any URL, so the
 * client is restricted. It follows no redirects, refuses plain HTTP if the provider uses TLS, and limits
 * response size and time. Errors never include the response body, so the node cannot be used to read other
 * servers (SSRF).
 */

import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { type EgressPolicy, egressConnectOptions } from '../../../host/net/egress-policy.ts';

export interface FetchLimits {
  readonly realm: string;
  /** True for providers without TLS. */
  readonly allowHttp: boolean;
  /** Addresses that the client may connect to. */
  readonly reach: EgressPolicy;
  /** Trusted CA certificates in PEM format. */
  readonly ca: readonly string[];
}

export interface FetchRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

/** Timeout for the whole request and response. */
const timeoutMs = 10_000;
const maxBytes = 1024 * 1024;

/**
 * Returns a fetch function that also resolves for HTTP error statuses. It throws RyokanError 'failed' on a
 * network error or a violated limit.
 */
export function limitedFetch(limits: FetchLimits): (url: string, request: FetchRequest) => Promise<Response> {
  return async (text, request) => {
    const url = new URL(text);
    const isTls = url.protocol === 'https:';
    if (!isTls && !(limits.allowHttp && url.protocol === 'http:')) {
      throw failure(limits, url, 'the provider names an address without TLS');
    }
    return exchange(limits, url, request);
  };
}

async function exchange(limits: FetchLimits, url: URL, request: FetchRequest): Promise<Response> {
  const { method, headers, body } = request;
  const egressOptions = egressConnectOptions(url.hostname, limits.reach);
  const content = body instanceof URLSearchParams ? body.toString() : typeof body === 'string' ? body : '';
  const requestHeaders = {
    ...headers,
    ...(content === '' ? {} : { 'content-length': String(Buffer.byteLength(content)) }),
  };
  return new Promise((resolve, reject) => {
    const fail = (reason: AnyText, cause?: unknown) => {
      outgoing.destroy();
      reject(failure(limits, url, reason, cause));
    };
    const send = url.protocol === 'https:' ? requestHttps : requestHttp;
    const options = {
      method,
      headers: requestHeaders,
      signal: AbortSignal.timeout(timeoutMs),
      ca: [...limits.ca],
      agent: false as const,
      ...egressOptions,
    };
    const outgoing = send(url, options, (response) => {
      const { statusCode: status = 500 } = response;
      const chunks: Buffer[] = [];
      let size = 0;
      if (status >= 300 && status < 400)
        fail(msg('access.providerRedirects')`the provider responds with a redirect, which is not followed`);
      response.on('data', (chunk: Buffer) => {
        size += chunk.length;
        if (size > maxBytes)
          fail(msg('access.providerTooLong')`the response is longer than ${maxBytes} bytes`);
        else chunks.push(chunk);
      });
      response.on('error', (error) => fail(explain(error), error));
      response.on('end', () => {
        const hasNoBody = status === 204 || status === 205;
        const type = response.headers['content-type'];
        resolve(
          new Response(hasNoBody ? null : Buffer.concat(chunks), {
            status,
            headers: type === undefined ? {} : { 'content-type': type },
          }),
        );
      });
    });
    outgoing.on('error', (error) => {
      if (error instanceof RyokanError) reject(error);
      else fail(explain(error), error);
    });
    outgoing.end(content);
  });
}

function explain(error: Error): AnyText {
  if (error.name === 'TimeoutError' || error.name === 'AbortError')
    return msg('access.providerTimeout')`no response within ${timeoutMs / 1000} s`;
  const code = errorCode(error);
  if (code === 'ECONNREFUSED')
    return msg('access.providerRefuses')`the connection was refused. Check whether the provider is running`;
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
    return msg(
      'access.providerUnknownHost',
    )`the name cannot be resolved. Check it and the DNS servers of the node`;
  if (/CERT|SIGNED|ISSUER|VERIFY/.test(code)) {
    return msg(
      'access.providerUntrusted',
    )`its certificate is not trusted (${code}). Set capath to the CA certificate`;
  }
  return error.message;
}

const failure = (
  { realm }: FetchLimits,
  { protocol, host }: URL,
  reason: AnyText,
  cause?: unknown,
): RyokanError =>
  new RyokanError('failed', msg('access.ofProvider')`realm '${realm}': ${protocol}//${host}: ${reason}`, {
    cause,
  });
