import { lazy } from 'react';

/** Like React's `lazy`, for a component that is a named export. */
export function lazyExport<M extends object, N extends keyof M & string>(
  load: () => Promise<M>,
  name: N,
): M[N];
export function lazyExport(load: () => Promise<object>, name: string): unknown {
  return lazy(async () => ({ default: Reflect.get(await load(), name) }));
}
