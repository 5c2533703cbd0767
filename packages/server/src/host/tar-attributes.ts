/**
 * tar options that keep ACLs and all extended attributes, such as Samba's `security.NTACL` and the
 * `trusted.overlay.*` of Docker. Attributes that describe the file system are left out: `btrfs.*`, and
 * `system.*` and `trusted.SGI_*`, which are the internal forms of ACLs.
 */
export const allAttributeOptions: readonly string[] = [
  ...['--acls', '--xattrs', '--xattrs-exclude=trusted.SGI_*'],
  ...['user', 'trusted', 'security'].map((namespace) => `--xattrs-include=${namespace}.*`),
];

/** The same selection for rsync. The second `--xattrs` includes `user.rsync.*`. */
export const rsyncAttributeOptions: readonly string[] = [
  ...['--acls', '--xattrs', '--xattrs'],
  ...['system.*', 'btrfs.*', 'trusted.SGI_*'].map((name) => `--filter=-x ${name}`),
];

/** Returns whether a message of tar says that it left out an attribute or ACL. tar still exits with 0 then. */
export const isUnreadAttribute = (line: string): boolean =>
  /Warning: Cannot (?:[lf]?(?:get|list)xattr|acl_)/.test(line) && !line.endsWith('Operation not supported');
