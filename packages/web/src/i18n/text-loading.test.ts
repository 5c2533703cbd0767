import { expect, test } from 'vitest';
import { partFinder } from '../../scripts/text-loading.ts';

async function partsOf(files: Readonly<Record<string, string>>) {
  return (await partFinder((file) => files[file] ?? expect.fail(`read ${file}`)))('/page.tsx');
}

test('finds the parts of the keys in a page and in the modules that it imports', async () => {
  const parts = await partsOf({
    '/page.tsx': `import {\n  Card,\n} from './card.tsx';\nt('action.save'); t('account.print');`,
    '/card.tsx': `export { Row } from './row.tsx';\n<Title text="portForward.add" />`,
    '/row.tsx': `import './page.tsx';\nt('vitals.online', { count });`,
  });
  expect(parts).toEqual(['account', 'health', 'hostNetwork']);
});

test('finds the part of a computed key', async () => {
  // biome-ignore lint/suspicious/noTemplateCurlyInString: This is source code.
  expect(await partsOf({ '/page.tsx': 't(`sites.state.${state}`)' })).toEqual(['cluster']);
});

test('does not follow type imports or dynamic imports', async () => {
  const page = `import type { A } from './a.ts';\nconst B = lazy(() => import('./b.tsx'));`;
  expect(await partsOf({ '/page.tsx': page })).toEqual([]);
});
