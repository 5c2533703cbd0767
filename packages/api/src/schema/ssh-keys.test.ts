import { describe, expect, it } from 'vitest';
import { mergeSshKeys, readSshKeys } from './ssh-keys.ts';

const body = 'AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';
const key = `ssh-ed25519 ${body}`;

describe('readSshKeys', () => {
  it('accepts authorized_keys lines with comments, options, blank lines and CRLF endings', () => {
    const lines = [`${key} me@home`, `from="192.0.2.0/24" ${key}`];
    expect(readSshKeys(`# old\n${lines.join('\r\n\r\n')}\r\n`)).toEqual({ lines });
    expect(readSshKeys('')).toEqual({ lines: [] });
  });

  it('converts a PuTTYgen public key block to an authorized_keys line', () => {
    const block = [
      '---- BEGIN SSH2 PUBLIC KEY ----',
      'Comment: "eddsa-key-20240629 of \\',
      'me"',
      body.slice(0, 40),
      body.slice(40),
      '---- END SSH2 PUBLIC KEY ----',
    ];
    for (const end of ['\n', '\r\n']) {
      expect(readSshKeys(block.join(end) + end)).toEqual({ lines: [`${key} eddsa-key-20240629 of me`] });
    }
  });

  it.each([
    ['-----BEGIN OPENSSH PRIVATE KEY-----\nb3BlbnNzaA==\n-----END OPENSSH PRIVATE KEY-----', /private key/],
    ['-----BEGIN RSA PRIVATE KEY-----\nMIIE\n-----END RSA PRIVATE KEY-----', /private key/],
    ['PuTTY-User-Key-File-3: ssh-ed25519\r\nEncryption: none\r\n', /private key/],
    [key.slice(0, -8), /^key 1 is incomplete/],
    [`${key} me@home${key} me@work`, /^line 1 has more than one key/],
    [`${key}${key}`, /^line 1 has more than one key/],
    [`${key}\nhello`, /^line 2 is not an SSH public key/],
  ])('rejects %s', (text, problem) => {
    expect(String(readSshKeys(text).problem)).toMatch(problem);
  });
});

it('keeps the working key of a stored line with two keys when keys are added', () => {
  expect(mergeSshKeys(encodeURIComponent(`${key} a${key} b`), [`${key} c`])).toBe(
    encodeURIComponent(`${key} a\n${key} c`),
  );
});
