/** Writes an incoming increment to a file on the target node, where it stays until it is merged. */
import { once } from 'node:events';
import { createWriteStream, type WriteStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncFolder } from '../../host/files.ts';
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
    for (const bytes of bytesOf(part)) await this.write(bytes);
  }

  /** Writes the end record and resolves when the whole file is on disk. */
  async finish(): Promise<void> {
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

  private async write(bytes: Buffer): Promise<void> {
    if (!this.file.write(bytes, () => releaseRecordBuffer(bytes)))
      await Promise.race([once(this.file, 'drain'), this.failed]);
  }
}
