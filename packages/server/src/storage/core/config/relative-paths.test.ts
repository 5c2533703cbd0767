import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { dataPaths } from '../../../host/paths.ts';
import { createDefinition, listDefinitions } from './definitions.ts';

let root: string;
let store: MemoryStore;
const paths = () => dataPaths(join(root, 'copy'));

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-own-folder-'));
  store = new MemoryStore();
});
afterEach(() => rm(root, { recursive: true }));

it('storage definitions are listed with absolute paths and stored with relative paths', async () => {
  const context = { store, paths: paths(), node: 'test1', author: 'root@pam' };
  await mkdir(paths().root, { recursive: true });
  await createDefinition(context, 'dir', 'fast', { path: join(paths().storage, 'fast') });
  const { definitions } = listDefinitions(context);
  expect(definitions.map(({ properties }) => properties.path)).toEqual([
    paths().storage,
    join(paths().storage, 'fast'),
  ]);
  expect(store.get('storage.cfg')?.text).toMatch(/\tpath storage\n.*\tpath storage\/fast\n/s);
});
