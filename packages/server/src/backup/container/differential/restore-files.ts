/** Brings a mounted file tree to the state of a deduplicated container backup. */
import { rm } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type UnpackOptions, unpackTemplate } from '../../../guests/lxc/template/unpack.ts';
import { removeAttribute } from '../../../host/native/extended-attributes.ts';
import type { StoredBackup } from '../../../storage/datastore/datastore.ts';
import { DynamicIndex } from '../../../storage/datastore/index-file.ts';
import type { StoredStream } from '../../../storage/datastore/stored-stream.ts';
import { readStream } from '../../../storage/datastore/stream.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { nameToLatin1 } from '../../../util/file-name.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { type JournalHeader, journalName, readJournal, readJournalHeader } from '../changes/journal.ts';
import { excludeRules } from '../excludes.ts';
import { type FoundFile, filesAsTar, readPxar } from '../pxar/reader.ts';
import { openPxar } from '../stored-files.ts';
import { ChangeList } from './change-list.ts';
import { FileComparison, type SavedFile } from './compare-files.ts';
import { Exclusions, type UntouchedPaths } from './exclusions.ts';
import type { FileTree } from './file-tree.ts';

export interface VolumeSizes {
  /** Size of the volume's files in the backup. */
  savedBytes: number;
  /** Size of the files that must be written. */
  changedBytes: number;
}

export class FileRestore {
  private readonly changes: ChangeList;
  private readonly exclusions: Exclusions;

  private constructor(
    private readonly archive: StoredStream,
    private readonly journal: () => AsyncIterable<Buffer>,
    private readonly header: JournalHeader,
    untouched: UntouchedPaths,
    listPath: string,
    private readonly task: TaskContext,
  ) {
    this.changes = new ChangeList(listPath);
    this.exclusions = new Exclusions(excludeRules(header.exclude), untouched);
  }

  /**
   * Throws unless the backup records its exclude patterns. The caller must remove the temporary file at `listPath`.
   */
  static async open(
    backup: StoredBackup,
    untouched: UntouchedPaths,
    listPath: string,
    task: TaskContext,
  ): Promise<FileRestore> {
    const name = `${journalName}.didx`;
    const hasJournal = backup.files.some(({ filename }) => filename === name);
    const index = hasJournal ? DynamicIndex.decode(await backup.index(name)) : undefined;
    const header = index && (await readJournalHeader(readStream(backup, index)));
    const [archive, contents] = (header && (await openPxar(backup))) ?? [];
    if (!index || !header || !archive || contents)
      throw new RyokanError(
        'unsupported',
        msg`[backup.differentialNoJournal] this backup does not record which files it has excluded, because Proxmox VE or an early release has made it. Replace the container with 'pct restore' and --force 1 instead`,
      );
    return new FileRestore(archive, () => readStream(backup, index), header, untouched, listPath, task);
  }

  /**
   * Lists the changes. The tree must then stay as it is until `write`, but may be mounted again. Returns the sizes for
   * each of `mountPaths`, which are relative to the root.
   */
  async compare(tree: FileTree, mountPaths: readonly string[]): Promise<VolumeSizes[]> {
    const volumes = mountPaths.map((path) => ({ path, savedBytes: 0, changedBytes: 0 }));
    const deepestFirst = volumes.toSorted((a, b) => b.path.length - a.path.length);
    const count = (field: keyof VolumeSizes, entry: FileEntry) => {
      const volume = deepestFirst.find(({ path }) => path === '' || entry.path.startsWith(`${path}/`));
      if (volume && entry.type === 'file') volume[field] += entry.size;
    };
    const files = this.savedFiles((entry) => count('savedBytes', entry));
    await new FileComparison(tree, this.exclusions, this.changes).run(files, this.task.signal);
    for await (const change of this.changes) if (change.kind === 'write') count('changedBytes', change.entry);
    return volumes;
  }

  /** Reads the content of all changed files, so that a damaged backup is noticed before the first write. */
  async verify(): Promise<void> {
    for await (const { payload } of this.changedFiles(msg`[backup.verifyingNote] verifying`))
      for await (const _piece of payload ? this.archive.pieces(payload.offset, payload.length) : [])
        this.task.signal.throwIfAborted();
  }

  /** Removes first, which frees space and leaves no link in the way of tar. tar runs in the sandbox of any restore. */
  async write(tree: FileTree, options: Pick<UnpackOptions, 'pace' | 'mustWait' | 'scratch'>): Promise<void> {
    const { task } = this;
    let [removed, written, bytes] = [0, 0, 0];
    const countRemoval = () => {
      task.signal.throwIfAborted();
      removed++;
    };
    for await (const change of this.changes) {
      task.signal.throwIfAborted();
      if (change.kind === 'remove') {
        await this.exclusions.remove(tree, change.path, countRemoval);
        continue;
      }
      const { entry, present } = change;
      if (entry.type !== 'folder') [written, bytes] = [written + 1, bytes + entry.size];
      if (present === 'folder' && entry.type === 'folder') await removeOtherAttributes(tree, entry);
      else if (present !== 'nothing') await rm(tree.locate(entry.path), { recursive: present === 'folder' });
    }
    await unpackTemplate({
      ...options,
      archive: 'root.pxar',
      content: filesAsTar(this.changedFiles(msg`[task.restoring] restoring`)),
      isBackup: true,
      root: tree.root,
      ids: tree.ids,
      signal: task.signal,
      log() {},
      onIgnoredError: (line) => task.warn(line),
    });
    task.log(
      msg`[backup.differentialFiles] files: ${written} written (${readableSize(bytes)}), ${removed} removed`,
    );
  }

  /** The journal lists the same files in the same order as the archive. */
  private async *savedFiles(onEntry: (entry: FileEntry) => void): AsyncGenerator<SavedFile> {
    const items = readJournal(this.journal(), this.header.exclude, this.header.idMapping);
    const note = msg`[backup.comparingNote] comparing`;
    try {
      for await (const file of readPxar(this.archive)) {
        onEntry(file.entry);
        let item = await items.next();
        while (!item.done && item.value.path === undefined) item = await items.next();
        if (file.payload) this.task.progress(file.payload.offset / this.archive.size, note);
        yield { ...file, facts: !item.done && item.value.path === file.entry.path ? item.value.facts : '' };
      }
    } finally {
      await items.return(undefined);
    }
  }

  private async *changedFiles(note: Text): AsyncGenerator<FoundFile> {
    for await (const change of this.changes) {
      if (change.kind !== 'write') continue;
      const { entry, offset } = change;
      if (offset !== undefined) this.task.progress(offset / this.archive.size, note);
      yield offset === undefined
        ? { entry }
        : { entry, payload: { stream: this.archive, offset, length: entry.size } };
    }
  }
}

/** tar only adds to the attributes of an existing directory. The ACLs are removed too, and tar sets them again. */
async function removeOtherAttributes(tree: FileTree, { path, xattrs }: FileEntry): Promise<void> {
  const wanted = [...xattrs.keys()].map(nameToLatin1);
  for (const name of (await tree.attributes(path)) ?? [])
    if (!wanted.includes(name)) await removeAttribute(tree.locate(path), name);
}
