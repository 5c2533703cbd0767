import { expect, it } from 'vitest';
import { changesOf, draftOf } from './draft.ts';

it('sends only changed options, resets emptied ones and keeps an untouched token', () => {
  const stored = draftOf({ type: 'influxdb', digest: '0', port: 8086, bucket: 'a', organization: 'b' });
  expect(changesOf({ ...stored, bucket: '', organization: 'c', token: '' }, stored)).toEqual({
    values: { organization: 'c' },
    removed: ['bucket'],
  });
});

it('edits resource attributes as JSON text, also outside ASCII', () => {
  const draft = { 'otel-resource-attributes': '{"site":"東京"}' };
  const { values } = changesOf(draft, {});
  expect(values).toEqual({ 'otel-resource-attributes': 'eyJzaXRlIjoi5p2x5LqsIn0=' });
  expect(draftOf(values)).toEqual(draft);
});
