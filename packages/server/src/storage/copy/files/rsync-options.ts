/** Describes one run of rsync, and derives its options. */

export interface SyncPass {
  /** Options such as `--exclude=PATTERN` and `--filter=RULE`, in order. */
  readonly filters?: readonly string[] | undefined;
  /**
   * NUL-terminated paths. If given, only these entries are handled. A trailing slash includes the direct contents of a
   * directory, and deletes what only the target has in it.
   */
  readonly paths?: Buffer | AsyncIterable<Buffer> | undefined;
  /** Creates no file on the target. */
  readonly isExistingOnly?: boolean;
  /** Compares files by content instead of by size and mtime. */
  readonly comparesContent?: boolean;
  /**
   * Overwrites the changed blocks instead of building a new file. 'sparse' punches out every run of zeros, and thus also
   * writes to unchanged blocks. 'dense' does not.
   */
  readonly inPlace?: 'sparse' | 'dense';
  /**
   * When to remove what only the target has. Defaults to 'during'. With 'before', rsync holds the whole file list in
   * memory, and files that have moved to another folder do not need their space twice.
   */
  readonly deletion?: keyof typeof deletionOptions;
  /** Changes nothing, and reports each name of a file that would be transferred. */
  readonly isDryRun?: boolean;
}

const deletionOptions = { during: ['--delete'], before: ['--delete-before'], never: [] };

/** Selects the same attributes as `allAttributeOptions` for tar. The second `--xattrs` includes `user.rsync.*`. */
const attributeOptions = [
  ...['--acls', '--xattrs', '--xattrs'],
  ...['system.*', 'btrfs.*', 'trusted.SGI_*'].map((name) => `--filter=-x ${name}`),
];

export function passOptions(pass: SyncPass): string[] {
  const { filters = [], paths, inPlace, deletion = 'during' } = pass;
  return [
    // Compare times with nanosecond precision, because a file can change twice within a second.
    ...['--archive', '--numeric-ids', '--modify-window=-1'],
    pass.isDryRun ? '--dry-run' : '--hard-links',
    ...attributeOptions,
    ...filters,
    ...deletionOptions[deletion],
    ...(paths ? ['--from0', '--files-from=-'] : []),
    // Lets a listed file replace a directory that is not empty.
    ...(paths && deletion !== 'never' ? ['--force'] : []),
    ...(pass.isExistingOnly ? ['--existing'] : []),
    ...(pass.comparesContent ? ['--checksum'] : []),
    ...(inPlace ? ['--inplace'] : []),
    ...(inPlace === 'dense' ? [] : ['--sparse']),
  ];
}
