import { expect, it } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { cpuInfo } from '../../host/process/procfs.ts';
import { credentialsFor, credentialsOption, keyUseFor } from './channel.ts';

const objectFor = (use: 'server' | 'memory' | 'disks') =>
  JSON.parse(credentialsOption(dataPaths('/data'), 100, use)) as { id: string; priority: string };

it('uses AES for disks if the CPU supports it and the disk is small enough to avoid rekeying', () => {
  expect(keyUseFor(32 * 2 ** 30)).toBe('disks');
  expect(keyUseFor(500 * 2 ** 30)).toBe('memory');
  expect(objectFor('memory').priority).not.toContain('AES');
  expect(objectFor('disks').priority.includes('AES')).toBe(cpuInfo().flags.includes('aes'));
  expect(objectFor('server').priority).toMatch(/CHACHA20.*AES/);
  expect(objectFor('disks').id).toBe(credentialsFor('disks'));
  expect(objectFor('disks').id).not.toBe(objectFor('memory').id);
});
