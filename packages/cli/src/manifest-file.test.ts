import { expect, onTestFinished, test, vi } from 'vitest';
import type { CliManifest } from './manifest.ts';
import { formatManifest, parseManifest } from './manifest-file.ts';

const method = { id: 'a', verb: 'GET', path: '/a', params: { vmid: 0 }, result: { kind: 'none' } } as const;
const manifest: CliManifest = {
  version: '1',
  commands: ['qm a'],
  aliases: [],
  defs: [{ type: 'integer' }],
  methods: [method, { ...method, id: 'b', command: 'qm a', params: {} }],
};

test('parses the methods only when they are used', () => {
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  const parsed = parseManifest(formatManifest(manifest));
  expect(parsed.commands).toEqual(['qm a']);
  expect(parse).toHaveBeenCalledOnce();
  expect(parsed.defs).toEqual(manifest.defs);
  expect(parsed.methods.map(({ id, params }) => [id, params])).toEqual([
    ['a', { vmid: 0 }],
    ['b', {}],
  ]);
});

test('writes one JSON document', () => {
  expect(JSON.parse(formatManifest(manifest))).toMatchObject({
    version: '1',
    methods: [{ id: 'a' }, { id: 'b' }],
  });
});
