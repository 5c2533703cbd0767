/**
 * Returns the path of a backup's log file, which is the archive path with its extensions replaced by `.log`.
 */
export const backupLogOf = (path: string): string =>
  path.replace(/\.(?:tgz|(?:tar|vma)(?:\.(?:gz|lzo|zst|bz2))?)$/, '.log');
