/**
 * Records the volumes in which this node stages changes to replicas, one file per volume in DATA/staged-volumes. The
 * storage manager hides them. A volume without a record, such as one from before a reinstallation, is listed as usual.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import { syncFolder } from '../../host/files.ts';
import { defineStateFile } from '../../host/records/state-file.ts';

export interface StagedVolume {
  readonly volid: string;
  /** ID of the replication job. */
  readonly job: string;
}

const recordFile = defineStateFile<StagedVolume, string>({
  path: (file) => file,
  schema: Type.Object({ volid: Type.String(), job: Type.String() }),
  onDamage: 'refuse',
  mode: 0o600,
});

/** Returns a name without an extension. It is never used again, so a record cannot claim another volume. */
export const newStagedName = (vmid: number): string => `vm-${vmid}-staged-${randomBytes(8).toString('hex')}`;

/** Returns the last part of a volume's name or ID. It is the same on every storage that lists the volume. */
export const fileNameOf = (volume: string): string => volume.replace(/^.*[:/]/, '');

export class StagedVolumes {
  private readonly folder: string;

  constructor(private readonly paths: { readonly root: string }) {
    this.folder = join(paths.root, 'staged-volumes');
  }

  fileNames(): string[] {
    return existsSync(this.folder) ? readdirSync(this.folder).filter((name) => !name.startsWith('.')) : [];
  }

  list(): StagedVolume[] {
    return this.fileNames().flatMap((name) => recordFile.read(this.pathOf(name)) ?? []);
  }

  /** Call this before the volume is created. */
  async add(volume: StagedVolume): Promise<void> {
    if (await mkdir(this.folder, { recursive: true, mode: 0o700 })) await syncFolder(this.paths.root);
    await recordFile.write(this.pathOf(volume.volid), volume);
  }

  /** Call this after the volume has been removed. */
  drop(volid: string): Promise<void> {
    return rm(this.pathOf(volid), { force: true });
  }

  jobOf(volid: string): string | undefined {
    return this.fileNames().includes(fileNameOf(volid))
      ? recordFile.read(this.pathOf(volid))?.job
      : undefined;
  }

  private pathOf(volume: string): string {
    return join(this.folder, fileNameOf(volume));
  }
}
