/** Extended attributes, for which Node.js has no API. No function follows a symbolic link. */
import { callOnThreadPool, nativeLibrary } from './ffi.ts';

const calls = nativeLibrary('libc.so.6', (library) => ({
  list: library.func('long llistxattr(const void *path, void *names, size_t size)'),
  get: library.func('long lgetxattr(const char *path, const char *name, void *value, size_t size)'),
  set: library.func('int lsetxattr(const char *path, const char *name, void *value, size_t size, int flags)'),
  remove: library.func('int lremovexattr(const void *path, const void *name)'),
}));

const terminated = (bytes: Buffer): Buffer => Buffer.concat([bytes, Buffer.of(0)]);

/** XATTR_LIST_MAX from linux/limits.h. The calls are synchronous, so they can share the buffer. */
const listBuffer = Buffer.alloc(65_536);

/** Returns the names as Latin-1 strings with one character per byte, or undefined if they cannot be read. */
export async function listAttributes(path: Buffer): Promise<string[] | undefined> {
  const length = Number((await calls()).list(terminated(path), listBuffer, listBuffer.length));
  return length < 0 ? undefined : listBuffer.toString('latin1', 0, length).split('\0').slice(0, -1);
}

export async function removeAttribute(path: Buffer, name: string): Promise<void> {
  if ((await calls()).remove(terminated(path), terminated(Buffer.from(name, 'latin1'))) !== 0)
    throw new Error(`the attribute '${name}' of '${path}' cannot be removed`);
}

/** XATTR_CREATE from linux/xattr.h. */
const createOnly = 1;

/** Returns undefined if the attribute is missing, cannot be read or has more than 1 KiB. */
export async function readAttribute(path: string, name: string): Promise<string | undefined> {
  const value = Buffer.alloc(1024);
  const length = Number(await callOnThreadPool((await calls()).get, path, name, value, value.length));
  return length < 0 ? undefined : value.toString('utf8', 0, length);
}

/** Returns false if the attribute exists already, or the file system does not store it. */
export async function createAttribute(path: string, name: string, text: string): Promise<boolean> {
  const value = Buffer.from(text);
  return (await callOnThreadPool((await calls()).set, path, name, value, value.length, createOnly)) === 0;
}
