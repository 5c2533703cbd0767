import { ParameterError } from '@ryokan/api/errors.ts';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, test } from 'vitest';
import { decodePairingCode, encodePairingCode } from './pairing-code.ts';

const fields = {
  id: 'cluster1',
  addresses: ['192.0.2.1:8006', '[2001:db8::1]:443'],
  authority: `${'0F:'.repeat(31)}A0`,
  token: 'dr:secret',
};
const code = encodePairingCode(fields);

test('decodes a code that a mail program has wrapped', () => {
  expect(decodePairingCode(` ${code.replace(/.{40}/g, '$&\r\n')}\n`)).toEqual(fields);
});

test.each([
  { addresses: [] },
  { addresses: ['host/path'] },
  { addresses: ['host:99999'] },
  { token: 'dr:a\r\nCookie: b' },
  { id: '../x' },
])('rejects a code with %j', (change) => {
  expect(() => decodePairingCode(encodePairingCode({ ...fields, ...change }))).toThrow(ParameterError);
});

test('returns well-formed fields or a parameter error for any damaged code', () => {
  const random = seededRandom(30);
  const below = (limit: number) => Math.floor(random() * limit);
  for (let run = 0; run < 2000; run++) {
    const at = below(code.length);
    const damaged = code.slice(0, at) + String.fromCharCode(below(128)) + code.slice(at + below(3));
    let outcome: unknown;
    try {
      outcome = decodePairingCode(damaged).token;
    } catch (error) {
      outcome = error instanceof ParameterError ? 'a:refusal' : error;
    }
    expect(outcome, damaged).toMatch(/^[\w-]+:[\w-]+$/);
  }
});
