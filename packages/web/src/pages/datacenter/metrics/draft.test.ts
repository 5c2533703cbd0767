import { expect, it } from 'vitest';
import { draftOf, shownOptions } from './draft.ts';

it('omits the input of fields that the protocol does not have', () => {
  expect(shownOptions('influxdb', { influxdbproto: 'udp', mtu: '', token: 'a' })).toEqual({
    influxdbproto: 'udp',
    mtu: '',
  });
});

it('edits resource attributes as JSON text, also outside ASCII', () => {
  const draft = { 'otel-resource-attributes': '{"site":"東京"}' };
  const values = shownOptions('opentelemetry', draft);
  expect(values).toEqual({ 'otel-resource-attributes': 'eyJzaXRlIjoi5p2x5LqsIn0=' });
  expect(draftOf(values)).toEqual(draft);
});
