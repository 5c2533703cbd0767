/** Sends one-time download files that the daemon has written to the spool, and deletes them. */
import { randomBytes } from 'node:crypto';
import { open, unlink } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { recordUnexpected } from '../unexpected-errors.ts';

/** Returns a random name for a spool file. */
export const spooledName = (): string => `download-${randomBytes(16).toString('hex')}`;

/** Response header with a warning about the content of a download. */
export const warningHeader = 'Ryokan-Warning';

const namePattern = /^download-[0-9a-f]{32}$/;

/** Sends a spool file as the response. Never throws, so an error aborts only this response. */
export async function sendFile(
  spool: string,
  name: string,
  response: ServerResponse,
  headers: Readonly<Record<string, string>>,
): Promise<void> {
  try {
    if (!namePattern.test(name)) throw new Error(`'${name}' is no file to be sent`);
    const path = join(spool, name);
    await using file = await open(path);
    // The data stays readable through the open handle.
    await unlink(path);
    const { size } = await file.stat();
    response.writeHead(200, 'OK', { ...headers, 'Content-Length': String(size) });
    await pipeline(file.createReadStream(), response);
  } catch (error) {
    // A client disconnecting mid-download is normal.
    if (!response.destroyed) recordUnexpected(error, 'a download');
    response.destroy();
  }
}
