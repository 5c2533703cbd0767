import { createCipheriv, randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { decrypt, encrypt } from './aes-gcm.ts';

it.each([0, 1, 17, 1024 ** 2 + 3])(
  'encrypts %i bytes in place as Node.js does, and detects a change',
  async (length) => {
    const [key, iv, tag, plain] = [randomBytes(32), randomBytes(16), Buffer.alloc(16), randomBytes(length)];
    const data = Buffer.from(plain);
    await encrypt(data, data, { key, iv, tag });
    const cipher = createCipheriv('aes-256-gcm', key, iv);
    expect(data.equals(Buffer.concat([cipher.update(plain), cipher.final()]))).toBe(true);
    expect(tag).toEqual(cipher.getAuthTag());
    const result = Buffer.alloc(length);
    expect(await decrypt(data, result, { key, iv, tag })).toBe(true);
    expect(result.equals(plain)).toBe(true);
    expect(await decrypt(data, result, { key, iv, tag: randomBytes(16) })).toBe(false);
    expect(await decrypt(data, result, { key: randomBytes(32), iv, tag })).toBe(false);
  },
);
