import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { catalog, documentKinds, identifyDocument } from './catalog.ts';
import { sampleDocuments, storeWith } from './testing/samples.fixture.ts';
import { reportUndeclared } from './undeclared.ts';

test('recognizes each kind by its path', () => {
  expect(Object.keys(sampleDocuments('pve1')).map((path) => identifyDocument(path).kind)).toEqual(
    documentKinds,
  );
});

test.each(documentKinds.map((kind) => [kind.template, kind] as const))(
  '%s has consistent policies',
  (template, kind) => {
    expect(kind.secret).toBe(template.startsWith('priv/'));
    expect(kind.secret && (kind.inJoinPreview || kind.shown)).toBeFalsy();
    if (kind.scope === 'guest') expect(template.replace('{node}', '').match(/\{\w+\}/g)).toEqual(['{vmid}']);
    if (kind.scope === 'node') expect(template).toMatch(/^nodes\/\{node\}\//);
    if (kind.onJoin === 'keep') expect(['guest', 'node']).toContain(kind.scope);
  },
);

test('keeps unknown fields in an update', async () => {
  const store = await storeWith({ 'backup-state/100.json': '{"later":1}' });
  await catalog.backupState.update(store, [100], (state) => ({ ...state, replaced: [] }));
  expect(catalog.backupState.read(store, 100)).toEqual({ later: 1, replaced: [] });
});

test('reports only the undeclared paths of a transaction', () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-catalog-'));
  vi.stubEnv('RYOKAN_TEST_UNDECLARED', join(folder, 'report'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  reportUndeclared(['user.cfg', 'new.json'].map((path) => ({ path, text: '' })));
  expect(readFileSync(join(folder, 'report'), 'utf8')).toBe('new.json\n');
});
