/** Functions of the system's libraries, called by way of koffi, on the threads of libuv. */

type Library = ReturnType<typeof import('koffi')['load']>;

/** Opens a library of the system at the first call: most processes never need it. */
export function nativeLibrary<T>(file: string, use: (library: Library) => T): () => Promise<T> {
  let loaded: Promise<T> | undefined;
  return () => {
    loaded ??= import('koffi').then(({ load }) => use(load(file)));
    return loaded;
  };
}

export interface NativeFunction {
  (...args: readonly unknown[]): unknown;
  async(...args: readonly unknown[]): void;
}

/** What threads work with. Nothing else keeps the garbage collector from it. */
const inUse = new Set<readonly unknown[]>();

/** Resolves with what the function returns. */
export function onThread(work: NativeFunction, ...args: readonly unknown[]): Promise<unknown> {
  return new Promise((resolve, reject) => {
    inUse.add(args);
    work.async(...args, (error: unknown, result: unknown) => {
      inUse.delete(args);
      if (error) reject(error);
      else resolve(result);
    });
  });
}
