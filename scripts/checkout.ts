/** Paths in the checkout. The product never uses them; it finds its files with host/install-layout.ts. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Root of the checkout. This code runs as dist/scripts/<name>.js, or from its source file in tests. */
export const projectRoot = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? '..' : '../..', import.meta.url),
);
export const inProject = (...parts: string[]) => join(projectRoot, ...parts);
