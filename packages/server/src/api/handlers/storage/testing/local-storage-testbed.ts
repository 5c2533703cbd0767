/** Shared setup for the tests of the storage, volume and upload handlers. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach } from 'vitest';
import { Testbed } from './storage-testbed.ts';

export const node = '/nodes/pve1';
export const local = `${node}/storage/local`;
export const content = `${local}/content`;

export let bed: Testbed;

/** Registers hooks that give each test of the calling file a new `bed` with users of different privileges. */
export function useTestbed(): void {
  beforeEach(async () => {
    bed = await Testbed.make({
      'uploader@pve': { '/storage/local': ['Datastore.AllocateTemplate'] },
      'looker@pve': { '/storage/local': ['Datastore.Audit'] },
      'user@pve': {
        '/storage/local': ['Datastore.Audit', 'Datastore.AllocateSpace', 'Datastore.AllocateTemplate'],
        '/vms/100': ['VM.Config.Disk', 'VM.Backup'],
      },
      'keeper@pve': { '/storage/local': ['Datastore.Allocate'], '/storage': ['Datastore.Allocate'] },
      'nobody@pve': {},
    });
  });
  afterEach(() => bed.cleanup());
}

export const rows = (data: unknown) => data as Record<string, unknown>[];
export const volids = async (params: Record<string, unknown> = {}, user?: string) =>
  rows((await bed.call('GET', content, params, { user })).data).map((row) => row.volid);
export const adopt = async (type: 'iso' | 'backup' | 'snippets', name: string) => {
  const path = join(bed.root, 'source');
  await writeFile(path, 'x');
  return bed.services.storage.adopt('local', type, name, path);
};
