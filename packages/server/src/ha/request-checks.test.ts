import { expect, test } from 'vitest';
import { assertStartPossible, assertStateRequestable } from './request-checks.ts';

test('refuses to start a template', () => {
  const services = { guests: { get: () => ({ template: true }) } };
  expect(() => assertStartPossible(services as never, 'vm:100')).toThrow('it is a template');
});

test('refuses only the requested state started for a template', () => {
  const env = { managerStatus: () => undefined, configuration: () => ({ services: new Map() }) };
  const services = { guests: { get: () => ({ template: true }) }, ha: { env } } as never;
  expect(() => assertStateRequestable(services, 'vm:100', 'started')).toThrow('it is a template');
  expect(() => assertStateRequestable(services, 'vm:100', 'stopped')).not.toThrow();
});
