/**
 * tar options that keep ACLs and all extended attributes, such as Samba's `security.NTACL` and the
 * `trusted.overlay.*` of Docker. Attributes that describe the file system are left out: `btrfs.*`, and
 * `system.*` and `trusted.SGI_*`, which are the internal forms of ACLs.
 */
export const allAttributeOptions: readonly string[] = [
  ...['--acls', '--xattrs', '--xattrs-exclude=trusted.SGI_*'],
  ...['user', 'trusted', 'security'].map((namespace) => `--xattrs-include=${namespace}.*`),
];

/** Writes a tree to stdout, with its owners, attributes and holes. Sockets are left out silently. */
export const createOptions: readonly string[] = [
  ...['--create', '--file=-', '--format=posix', '--sparse', '--numeric-owner'],
  ...[...allAttributeOptions, '--warning=no-file-ignored'],
];

/** Extracts stdin, with the modes and numeric owners of the archive. */
export const extractOptions: readonly string[] = [
  '--extract',
  '--file=-',
  '--preserve-permissions',
  '--numeric-owner',
];

/** Returns whether a message of tar says that it left out an attribute or ACL. tar still exits with 0 then. */
export const isUnreadAttribute = (line: string): boolean =>
  /Warning: Cannot (?:[lf]?(?:get|list)xattr|acl_)/.test(line) && !line.endsWith('Operation not supported');
