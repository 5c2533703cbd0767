import { type ComponentType, type LazyExoticComponent, lazy } from 'react';
import { loadTexts } from './index.ts';
import type { Part } from './parts.ts';

/** Lazily loads a page together with the dictionary parts that the page and its children need. */
export function lazyPage<P extends object>(
  parts: Part | Part[],
  load: () => Promise<{ default: ComponentType<P> }>,
): LazyExoticComponent<ComponentType<P>> {
  return lazy(async () => {
    const [page] = await Promise.all([load(), ...[parts].flat().map((part) => loadTexts(part))]);
    return page;
  });
}
