import { expect, test } from 'vitest';
import { assertStartPossible } from './request-checks.ts';

test('refuses to start a template', () => {
  const services = { guests: { get: () => ({ template: true }) } };
  expect(() => assertStartPossible(services as never, 'vm:100')).toThrow('it is a template');
});
