/** Writes an incoming increment to a file on the target node, where it stays until it is merged. */

import { once } from 'node:events';
import { createWriteStream, type WriteStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isNoSpace, syncFolder } from '../../host/files.ts';
import { bytesOf, endRecord, type IncrementPart } from '../increment.ts';
import { releaseRecordBuffer } from '../record-buffers.ts';

export class IncrementFile {
  private readonly file: WriteStream;
  private readonly failed: Promise<never>;

  constructor(private readonly path: string) {
    this.file = createWriteStream(path, { mode: 0o600 });
    this.failed = once(this.file, 'error').then(([error]) => Promise.reject(error));
    this.failed.catch(() => {});
  }

  async add(part: IncrementPart): Promise<void> {
    for (const bytes of bytesOf(part)) await this.write(bytes).catch(this.fail);
  }

  /** Writes the end record and resolves when the whole file is on disk. */
  finish(): Promise<void> {
    return this.complete().catch(this.fail);
  }

  private async complete(): Promise<void> {
    await this.write(endRecord());
    await Promise.race([new Promise<void>((resolve) => this.file.end(resolve)), this.failed]);
    const handle = await open(this.path, 'r+');
    try {
      await handle.sync();
    } finally {
      await handle.close();
    }
    await syncFolder(dirname(this.path));
  }

  /** Closes the file after a failed run, leaving it incomplete. */
  abandon(): void {
    this.file.destroy();
  }

  private readonly fail = (cause: unknown): never => {
    if (!isNoSpace(cause)) throw cause;
    throw new RyokanError(
      'no-space',
      msg(
        'replication.stagingFull',
      )`The file system of '${dirname(this.path)}' on the target node has no space for the changes. Free space there`,
      { cause },
    );
  };

  private async write(bytes: Buffer): Promise<void> {
    if (!this.file.write(bytes, () => releaseRecordBuffer(bytes)))
      await Promise.race([once(this.file, 'drain'), this.failed]);
  }
}
