/** The files on the datastores of ESXi or vCenter, read through `GET /folder`. */
import type { IncomingMessage } from 'node:http';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VsphereClient } from './client.ts';
import { LockedFileError, missingFile, outsideSource, truncatedFile, type VmFiles } from './files.ts';
import type { Datacenter } from './inventory.ts';
import { invalidResponse } from './soap.ts';

/** A bulk download needs a new connection, which is not worth it for less. */
const minBulkBytes = 32 * 1024 ** 2;

function refusal(path: string, status = 0): RyokanError {
  if (status === 404) return missingFile(path);
  if (status === 416) return truncatedFile(path);
  if (status === 401 || status === 403)
    return new RyokanError(
      'state',
      msg`[vmware.fileForbidden] the VMware server denied access to '${path}'. Give the account the privileges Datastore.Browse and Datastore.FileManagement`,
    );
  const text = msg`[vmware.fileUnreadable] the VMware server cannot read '${path}' (HTTP ${status}). If its VM is running, shut it down first`;
  return status === 502 || status === 504
    ? new RyokanError('unavailable', text)
    : new LockedFileError('state', text);
}

export function datastoreFiles(client: VsphereClient, datacenter: Datacenter, signal?: AbortSignal): VmFiles {
  /**
   * Returns the URLs to try. ESXi is reported to decode the query twice, which turns `+` into a space. The form for
   * that comes first: the other one could name a different datastore there.
   */
  function urlsOf(path: string): string[] {
    const [datastore = '', ...parts] = path.split('/');
    if (parts.includes('..')) throw outsideSource(path);
    if (!datacenter.datastores.some(({ name }) => name === datastore)) throw missingFile(path);
    const query = `dcPath=${encodeURIComponent(datacenter.path)}&dsName=${encodeURIComponent(datastore)}`;
    const queries = new Set([query.replace(/%2B|%26/g, encodeURIComponent), query]);
    return [...queries].map((form) => `/folder/${parts.map(encodeURIComponent).join('/')}?${form}`);
  }

  async function request(
    method: 'GET' | 'HEAD',
    path: string,
    urls: readonly string[],
    headers: Record<string, string> = {},
  ): Promise<{ response: IncomingMessage; url: string }> {
    let status: number | undefined = 404;
    for (const url of urls) {
      const response = await client.download({ method, path: url, headers, signal });
      if (response.statusCode === 200 || response.statusCode === 206) return { response, url };
      response.destroy();
      // A file is missing only if every URL says so.
      if (response.statusCode !== 404) status = response.statusCode;
    }
    throw refusal(path, status);
  }

  async function* stream(path: string, url: string, offset: number, length: number): AsyncGenerator<Buffer> {
    if (length >= minBulkBytes) {
      const headers = { cookie: await client.session() };
      if (yield* client.transport.bulk({ path: url, headers, offset, length, signal })) return;
    }
    const { response } = await request('GET', path, [url], {
      range: `bytes=${offset}-${offset + length - 1}`,
    });
    // A proxy that ignores the range sends the start of the file.
    const start =
      response.statusCode === 200
        ? 0
        : Number(/^bytes (\d+)-/.exec(response.headers['content-range'] ?? '')?.[1]);
    if (start !== offset) {
      response.destroy();
      throw invalidResponse(path);
    }
    let received = 0;
    for await (const chunk of client.transport.body(response, signal)) {
      received += chunk.length;
      if (received > length) throw invalidResponse(path);
      yield chunk;
    }
    if (received < length) throw truncatedFile(path);
  }

  return {
    datastore: (id) => datacenter.datastores.find(({ uuid }) => uuid === id)?.name ?? id,
    async open(path) {
      const { response, url } = await request('HEAD', path, urlsOf(path));
      const { headers } = response.resume();
      const size = Number(headers['content-length']);
      if (!Number.isSafeInteger(size)) throw invalidResponse(path);
      return {
        path,
        size,
        modified: headers['last-modified'] ?? '',
        stream: (offset, length) => stream(path, url, offset, length),
      };
    },
  };
}
