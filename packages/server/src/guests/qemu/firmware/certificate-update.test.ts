import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ovmfFolder } from '../qemu-facts.ts';
import { keyVendors, planCertificateUpdate } from './certificate-update.ts';
import { microsoftCertificates } from './microsoft-certificates.ts';
import {
  findVariable,
  parseVariableStore,
  type StoreWrite,
  storeSizeOffset,
  variablesOffset,
} from './variable-store.ts';

const template = (name = 'OVMF_VARS_4M.ms.fd') => readFileSync(join(ovmfFolder, name));
const plan = (image: Buffer) => planCertificateUpdate(image, 'vars');
const keysIn = (image: Buffer, name: 'KEK' | 'db') =>
  findVariable(parseVariableStore(image)!, keyVendors[name], name)?.data.toString('hex');

function written(image: Buffer, writes: readonly StoreWrite[]): Buffer {
  for (const { offset, bytes } of writes) bytes.copy(image, offset);
  return image;
}

test('the certificates have their published thumbprints', () => {
  expect(
    microsoftCertificates.map(({ base64 }) =>
      new X509Certificate(Buffer.from(base64, 'base64')).fingerprint.replaceAll(':', ''),
    ),
  ).toEqual([
    '459AB6FB5E284D272D5E3E6ABC8ED663829D632B',
    '45A0FA32604773C82433C3B7D59E7466B3AC0C67',
    'B5EEB4A6706048073F0ED296E7F580A790B59EAA',
    '3FB39E2B8BD183BF9E4594E72183CA60AFCD4277',
  ]);
});

test('keeps the old keys if interrupted after any write, and completes at the next attempt', () => {
  const { writes } = plan(template());
  for (let count = 0; count <= writes.length; count++) {
    const image = written(template(), writes.slice(0, count));
    for (const name of ['KEK', 'db'] as const)
      expect(keysIn(image, name)).toContain(keysIn(template(), name));
    expect(plan(written(image, plan(image).writes))).toEqual({ added: [], skipped: [], writes: [] });
  }
});

test('adds nothing to a disk that does not trust Microsoft', () => {
  expect(plan(template('OVMF_VARS_4M.fd'))).toMatchObject({ added: [], writes: [] });
});

test('refuses a damaged or full variable store', () => {
  const oversized = template().fill(0x7f, variablesOffset + 36, variablesOffset + 44);
  for (const image of [Buffer.alloc(10), Buffer.alloc(4096), template().subarray(0, 4096), oversized])
    expect(() => plan(image)).toThrow('no valid UEFI variables');
  const full = template();
  full.writeUInt32LE(parseVariableStore(full)!.freeOffset, storeSizeOffset);
  expect(() => plan(full)).toThrow('no space');
});
