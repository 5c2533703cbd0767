import { expect, test } from 'vitest';
import { importsOf } from './imports.ts';

test('finds static imports, re-exports and dynamic imports', () => {
  const text = [
    "import './side-effect.ts';",
    "import type { A } from './type.ts';",
    'import {',
    '  b,',
    '  type C,',
    "} from './several-lines.ts';",
    "import d, * as e from './star.ts';",
    "export * from './all.ts';",
    "export { f } from './named.ts';",
    "const g = await import('./dynamic.ts');",
    'const text = "import x from \'./no-import.ts\'";',
    "// import h from './comment.ts';",
    'export const i = 1;',
    "const j = 'from';",
  ].join('\n');
  expect(importsOf(text)).toEqual([
    './side-effect.ts',
    './type.ts',
    './several-lines.ts',
    './star.ts',
    './all.ts',
    './named.ts',
    './dynamic.ts',
  ]);
});
