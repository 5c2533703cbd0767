/** Detects the default ACL of a directory, which the files that are created in it inherit. */
import { callOnThreadPool, nativeLibrary } from './ffi.ts';

const listAttributes = nativeLibrary('libc.so.6', (library) =>
  library.func('long llistxattr(const char *path, void *names, size_t size)'),
);
/** XATTR_LIST_MAX from linux/limits.h. */
const maxListBytes = 65_536;

/** Also returns true if the attributes cannot be read. */
export async function mayHaveDefaultAcl(folder: string): Promise<boolean> {
  const names = Buffer.alloc(maxListBytes);
  const length = Number(await callOnThreadPool(await listAttributes(), folder, names, names.length));
  return length < 0 || names.toString('latin1', 0, length).split('\0').includes('system.posix_acl_default');
}
