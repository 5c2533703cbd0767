import { expect, test } from 'vitest';
import { oversizedFolders } from './folder-size.ts';

const files = (folder: string, count: number, ending = '.ts') =>
  Array.from({ length: count }, (_, index) => `${folder}/file${index}${ending}`);

test('reports a folder with more than 25 source files', () => {
  expect(oversizedFolders([...files('src/full', 25), ...files('src/big', 26)])).toEqual([['src/big', 26]]);
});

test('does not count tests and translations', () => {
  const paths = [...files('src', 25), ...files('src', 25, '.test.ts'), ...files('src/i18n/ja', 30)];
  expect(oversizedFolders(paths)).toEqual([]);
});
