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
      msg(
        'vmware.fileForbidden',
      )`The VMware server denied access to '${path}'. Give the account the privileges Datastore.Browse and Datastore.FileManagement`,
    );
  const text = msg(
    'vmware.fileUnreadable',
  )`The VMware server cannot read '${path}' (HTTP ${status}). If its VM is running, shut it down first`;
  return status === 502 || status === 504
    ? new RyokanError('unavailable', text)
    : new LockedFileError('state', text);
}

export function datastoreFiles(client: VsphereClient, datacenter: Datacenter, signal?: AbortSignal): VmFiles {
  function urlOf(path: string): string {
    const [datastore = '', ...parts] = path.split('/');
    if (parts.includes('..')) throw outsideSource(path);
    if (!datacenter.datastores.some(({ name }) => name === datastore)) throw missingFile(path);
    const query = `dcPath=${encodeURIComponent(datacenter.path)}&dsName=${encodeURIComponent(datastore)}`;
    return `/folder/${parts.map(encodeURIComponent).join('/')}?${query}`;
  }

  async function request(
    method: 'GET' | 'HEAD',
    path: string,
    headers: Record<string, string> = {},
  ): Promise<IncomingMessage> {
    const response = await client.download({ method, path: urlOf(path), headers, signal });
    if (response.statusCode === 200 || response.statusCode === 206) return response;
    response.destroy();
    throw refusal(path, response.statusCode);
  }

  async function* stream(path: string, offset: number, length: number): AsyncGenerator<Buffer> {
    if (length >= minBulkBytes) {
      const headers = { cookie: await client.session() };
      if (yield* client.transport.bulk({ path: urlOf(path), headers, offset, length, signal })) return;
    }
    const response = await request('GET', path, { range: `bytes=${offset}-${offset + length - 1}` });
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
      const { headers } = (await request('HEAD', path)).resume();
      const size = Number(headers['content-length']);
      if (!Number.isSafeInteger(size)) throw invalidResponse(path);
      return {
        path,
        size,
        modified: headers['last-modified'] ?? '',
        stream: (offset, length) => stream(path, offset, length),
      };
    },
  };
}
