/** Reads and changes an ext2, ext3 or ext4 file system with e2fsprogs in a sandbox. The node's kernel never mounts it. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../host/process/exec.ts';
import { type Sandbox, sandboxed } from '../../host/process/sandbox.ts';
import type { Change, Entry, GuestFiles } from './changes.ts';

const limits = { memory: 4 * 1024 ** 3, cpu: 600, withoutProc: true };
/** A host key has one to four blocks. */
const maxSecretBlocks = 64;

const quote = (path: string): string => `"${path.replaceAll('"', '""')}"`;

export class ExtFiles implements GuestFiles {
  private readonly listings = new Map<string, readonly Entry[]>();

  constructor(
    private readonly image: string,
    private readonly signal: AbortSignal,
  ) {}

  /** The copy of a running guest has a pending journal. Its replay at the next boot would overwrite any changes. */
  async replayJournal(): Promise<void> {
    await this.run('e2fsck', ['-p', '-E', 'journal_only'], this.writable(), { okCodes: [0, 1] });
  }

  async list(folder: string): Promise<readonly Entry[]> {
    const entries =
      this.listings.get(folder) ??
      parseEntries(await this.query(`ls -p ${quote(folder === '/' ? folder : `${folder}/.`)}`));
    this.listings.set(folder, entries);
    return entries;
  }

  read(file: string): Promise<string> {
    return this.query(`cat ${quote(file)}`);
  }

  async apply(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return;
    const texts = await mkdtemp(join(tmpdir(), 'ryokan-identity-'));
    try {
      const commands: string[] = [];
      for (const [index, change] of changes.entries()) {
        if (change.action === 'write') await writeFile(join(texts, String(index)), change.text);
        commands.push(...(await this.commandsFor(change, `/texts/${index}`)));
      }
      const mounts = { ...this.writable(), read: { '/texts': texts } };
      const { stderr } = await this.run('debugfs', ['-w', '-f', '-'], mounts, {
        input: `${commands.join('\n')}\n`,
      });
      assertNoError(stderr);
    } finally {
      this.listings.clear();
      await rm(texts, { recursive: true });
    }
  }

  private async commandsFor(change: Change, textFile: string): Promise<string[]> {
    const path = quote(change.path);
    switch (change.action) {
      case 'makeFolder':
        return [`mkdir ${path}`, `sif ${path} mode 040755`];
      case 'removeFolder':
        return [`rmdir ${path}`];
      case 'write':
        return [`write ${textFile} ${path}`, `sif ${path} mode 0100644`];
      case 'link':
        return [`symlink ${path} ${quote(change.target)}`];
      default: {
        const blocks = change.isSecret ? ((await this.query(`blocks ${path}`)).match(/\d+/g) ?? []) : [];
        // The inode stays, and with it the SELinux label.
        const empty =
          change.action === 'empty' || change.isSecret ? [`punch ${path} 0`, `sif ${path} size 0`] : [];
        return [
          ...empty,
          ...blocks.slice(0, maxSecretBlocks).map((block) => `zap_block ${block}`),
          ...(change.action === 'remove' ? [`rm ${path}`] : []),
        ];
      }
    }
  }

  /** Returns an empty string if the path does not exist. `-c` skips the bitmaps, which are slow to read on a large disk. */
  private async query(command: string): Promise<string> {
    const { stdout, stderr } = await this.run('debugfs', ['-c', '-R', command], {
      read: { '/image': this.image },
    });
    if (/File not found by ext2_lookup|inode is not a directory/.test(stderr)) return '';
    assertNoError(stderr);
    return stdout;
  }

  private writable() {
    return { read: {}, write: { '/image': this.image } };
  }

  private async run(
    name: 'debugfs' | 'e2fsck',
    options: readonly string[],
    mounts: Pick<Sandbox, 'read' | 'write'>,
    more: { readonly input?: string; readonly okCodes?: readonly number[] } = {},
  ) {
    const { program, args } = await sandboxed({ ...limits, ...mounts }, `/usr/sbin/${name}`, [
      ...options,
      '/image',
    ]);
    return run(program, args, { ...more, signal: this.signal, waitForExitOnAbort: true });
  }
}

/** debugfs exits with 0 even if a command has failed. */
function assertNoError(stderr: string): void {
  const error = stderr.split('\n').find((line) => line !== '' && !/^debugfs \d|catastrophic mode/.test(line));
  if (error) throw new Error(error.trim());
}

/** Parses lines of the form `/INODE/MODE/UID/GID/NAME/SIZE/`. Inode 0 marks an unused entry. */
const parseEntries = (listing: string): Entry[] =>
  [...listing.matchAll(/^\/[1-9]\d*\/(\d\d)\d{4}\/-?\d+\/-?\d+\/([^/\n\r]+)\/\d*\/$/gm)]
    .map(
      ([, type, name = '']): Entry => ({
        name,
        kind: type === '10' ? 'file' : type === '04' ? 'folder' : 'other',
      }),
    )
    .filter(({ name }) => name !== '.' && name !== '..');
