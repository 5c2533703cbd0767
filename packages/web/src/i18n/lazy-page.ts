import { type ComponentType, type LazyExoticComponent, lazy } from 'react';
import { loadTexts } from './index.ts';
import type { Part } from './parts.ts';

/** Lazily loads a page together with the dictionary parts that the page and its children need. */
export function lazyPage<P extends object>(
  parts: Part | Part[],
  load: () => Promise<{ default: ComponentType<P> }>,
): LazyExoticComponent<ComponentType<P>>;
/** Loads the named export instead of the default one. */
export function lazyPage<M extends object, N extends keyof M & string>(
  parts: Part | Part[],
  load: () => Promise<M>,
  name: N,
): M[N];
export function lazyPage(parts: Part | Part[], load: () => Promise<object>, name = 'default'): unknown {
  return lazy(async () => {
    const [module] = await Promise.all([load(), ...[parts].flat().map((part) => loadTexts(part))]);
    return { default: Reflect.get(module, name) };
  });
}
