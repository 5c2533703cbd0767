/** Files that the daemon has put into the spool for one caller: sent, and gone. */
import { randomBytes } from 'node:crypto';
import { open, unlink } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { recordUnexpected } from '../unexpected-errors.ts';

/** A new name for such a file. */
export const spooledName = (): string => `download-${randomBytes(16).toString('hex')}`;

const namePattern = /^download-[0-9a-f]{32}$/;

/** Never throws: what goes wrong ends this answer alone. */
export async function sendFile(
  spool: string,
  name: string,
  response: ServerResponse,
  headers: Readonly<Record<string, string>>,
): Promise<void> {
  try {
    if (!namePattern.test(name)) throw new Error(`'${name}' is no file to be sent`);
    const path = join(spool, name);
    const file = await open(path);
    // It lives on as long as it is open.
    await unlink(path);
    const { size } = await file.stat();
    response.writeHead(200, 'OK', { ...headers, 'Content-Length': String(size) });
    await pipeline(file.createReadStream(), response);
  } catch (error) {
    // A client that goes away in between is nothing unexpected.
    if (!response.destroyed) recordUnexpected(error, 'a download');
    response.destroy();
  }
}
