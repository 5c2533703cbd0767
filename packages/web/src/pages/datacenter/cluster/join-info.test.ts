import { describe, expect, it } from 'vitest';
import { decodeJoinInfo, encodeJoinInfo } from './join-info.ts';

const info = { address: '192.0.2.1', port: 8006, fingerprint: 'AB:CD', token: 'secret' };

describe('join information', () => {
  it('is encoded as base64 JSON', () => {
    expect(JSON.parse(Buffer.from(encodeJoinInfo(info), 'base64').toString())).toEqual(info);
  });
  it('is decoded even with line breaks and surrounding whitespace', () => {
    const text = encodeJoinInfo(info);
    expect(decodeJoinInfo(` ${text.slice(0, 20)}\n${text.slice(20)}\n`)).toEqual(info);
  });
  it.each([
    '',
    'not base64!',
    btoa('no JSON'),
    btoa('null'),
    btoa('[]'),
    btoa(JSON.stringify({ ...info, token: undefined })),
    btoa(JSON.stringify({ ...info, port: '8006' })),
    encodeJoinInfo(info).slice(0, -8),
  ])('rejects the invalid input %j', (text) => {
    expect(decodeJoinInfo(text)).toBeUndefined();
  });
});
