/** Checks that a node's config backup can only be decrypted with the recovery key. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { newRecoveryKey, publicKeyOf, sealFile, unsealFile } from './sealed-file.ts';

test('decrypts a sealed file only with its own key and detects corruption', async () => {
  const folder = await mkdtemp('/tmp/ryokan-sealed-');
  const at = (name: string) => join(folder, name);
  try {
    const key = newRecoveryKey();
    expect(key.text).toMatch(/^([A-Z2-7]{4}-){12}[A-Z2-7]{4}$/);
    expect(publicKeyOf(key.text.toLowerCase().replaceAll('-', ' '))).toBe(key.publicKey);
    const content = Buffer.from('secret '.repeat(50_000));
    await writeFile(at('plain'), content);
    await sealFile(at('plain'), at('sealed'), key.publicKey);
    const sealed = await readFile(at('sealed'));
    expect(sealed.includes('secret')).toBe(false);
    await unsealFile(at('sealed'), at('opened'), key.text);
    expect((await readFile(at('opened'))).equals(content)).toBe(true);
    await expect(unsealFile(at('sealed'), at('other'), newRecoveryKey().text)).rejects.toThrow(/another one/);
    sealed[5000] = (sealed[5000] ?? 0) ^ 1;
    await writeFile(at('damaged'), sealed);
    await expect(unsealFile(at('damaged'), at('third'), key.text)).rejects.toThrow(/damaged/);
    await expect(unsealFile(at('plain'), at('fourth'), key.text)).rejects.toThrow(/no copy/);
    expect(() => publicKeyOf('ABCD')).toThrow(/52 letters/);
  } finally {
    await rm(folder, { recursive: true });
  }
});
