/** Calls functions in system libraries through koffi, on the libuv thread pool. */

type Library = ReturnType<typeof import('koffi')['load']>;

/** In place of a file, selects the libraries that Node.js includes and exports, such as OpenSSL. */
export const builtIntoNode = null;

/** Returns a function that loads a library on first use, because most processes never need it. */
export function nativeLibrary<T>(
  file: string | typeof builtIntoNode,
  use: (library: Library) => T,
): () => Promise<T> {
  let loaded: Promise<T> | undefined;
  return () => {
    // Without `deep`, a library would call the functions of another version of itself that Node.js exports, and crash.
    loaded ??= import('koffi').then(({ load }) => use(load(file, { deep: true })));
    return loaded;
  };
}

let koffi: typeof import('koffi') | undefined;

export async function addressOf(buffer: Buffer): Promise<bigint> {
  koffi ??= await import('koffi');
  return koffi.address(buffer);
}

export interface NativeFunction {
  (...args: readonly unknown[]): unknown;
  async(...args: readonly unknown[]): void;
}

/** Keeps the arguments of in-flight calls from being garbage collected. */
const inUse = new Set<readonly unknown[]>();

/** Calls a native function on the thread pool and resolves with its return value. */
export function callOnThreadPool(work: NativeFunction, ...args: readonly unknown[]): Promise<unknown> {
  return new Promise((resolve, reject) => {
    inUse.add(args);
    work.async(...args, (error: unknown, result: unknown) => {
      inUse.delete(args);
      if (error) reject(error);
      else resolve(result);
    });
  });
}
