/** Tests the notes of a converted config. */
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { convertConfig } from './convert.ts';

test('names the container volumes that backups include here but not in Proxmox VE, with their sizes', async () => {
  const config = {
    rootfs: 'local:subvol-1-disk-0,size=1G',
    mp0: 'local:subvol-1-disk-1,mp=/srv,size=20G',
    mp1: 'local:subvol-1-disk-2,mp=/a,backup=1',
    mp2: 'local:subvol-1-disk-3,mp=/b,backup=0',
    mp3: '/tank,mp=/c',
  };
  const { notes } = await convertConfig(partial<GuestServices>({}), { type: 'lxc', config, isTrusted: true });
  expect(notes.map(({ key, message }) => `${key}: ${message}`)).toEqual([
    expect.stringMatching(/^mp0: .*'\/srv' \(20(?:\.0+)? GiB\)/),
  ]);
});
