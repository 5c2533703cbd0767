/** Compares the backups on all storages with the model, and records the new and removed ones in it. */
import { join } from 'node:path';
import type { BackupChange } from '../action.ts';
import type { Environment } from '../environment.ts';
import { type Backup, type BackupStorage, backupStorages, type Model } from '../model.ts';
import { ArchiveReader } from './archives.ts';
import { bucketFiles, DatastoreReader, directoryFiles } from './datastore.ts';
import { volumeDifferences } from './tools.ts';

export const backupVolid = (storage: BackupStorage, name: string): string => `${storage}:backup/${name}`;

export const nameOf = ({ volid }: Pick<Backup, 'volid'>): string => volid.slice(volid.indexOf('/') + 1);

export class BackupChecker {
  readonly readers;

  /** The key that each backup must have, by volume ID. */
  private readonly keys = new Map<string, Buffer | undefined>();

  constructor(
    private readonly model: Model,
    private readonly environment: Environment,
  ) {
    const { paths, proxy } = environment;
    this.readers = {
      archives: new ArchiveReader(join(paths.archives, 'dump'), paths.scratch),
      store: new DatastoreReader(directoryFiles(join(paths.store, 'dump')), model.keys),
      bucket: new DatastoreReader(bucketFiles(proxy.objects), model.keys),
    };
  }

  /** Returns the violations. `change` describes the action that has just ended. */
  async check(change: BackupChange | undefined, hasSucceeded: boolean, hadFault: boolean): Promise<string[]> {
    const { model } = this;
    await this.environment.proxy.drain();
    const stored = backupStorages.flatMap((storage) =>
      this.readers[storage].list().map((name) => ({ storage, name, volid: backupVolid(storage, name) })),
    );
    const problems: string[] = [];
    const created: Backup[] = [];
    // The source of a copy may be new too, so backups that are not recognized get a second pass.
    for (const isLastPass of [false, true]) {
      for (const { storage, name, volid } of stored.filter(({ volid }) => !model.backups.has(volid))) {
        const data = change?.creates?.(storage, name);
        if (data) {
          const backup = { ...data, volid, storage, exemption: undefined };
          model.backups.set(volid, backup);
          created.push(backup);
          // A copy keeps the key of its source on a storage without a key.
          const inherited = 'volid' in data ? this.keys.get(String(data.volid)) : undefined;
          this.keys.set(volid, model.currentKeys.get(storage) ?? inherited);
        } else if (isLastPass) problems.push(`the backup ${volid} should not exist`);
      }
    }
    if (hasSucceeded) problems.push(...(change?.missing?.(created) ?? []));

    const expired = (change?.retention?.(created) ?? []).flatMap((rule) => model.expiredBy(rule));
    const damaged = [...model.backups.values()].filter(({ volid }) => model.failedVerifications.has(volid));
    for (const backup of [...model.backups.values()]) {
      const { volid } = backup;
      const isDue = expired.includes(volid) || change?.removes === volid;
      if (stored.some((candidate) => candidate.volid === volid)) {
        problems.push(...this.checkContents(backup, created.includes(backup)));
        // A fault may leave it unknown whose backup this is, in which case it has to stay.
        // Retention also keeps more while the guest has a damaged backup.
        const mayStay =
          hadFault ||
          (change?.removes !== volid &&
            damaged.some(({ vmid, storage }) => vmid === backup.vmid && storage === backup.storage));
        if (isDue && hasSucceeded && !mayStay) problems.push(`the backup ${volid} was not removed`);
      } else if (isDue) model.backups.delete(volid);
      else problems.push(`the backup ${volid} is lost`);
    }
    if (change || hadFault) problems.push(...(await this.checkListings()));
    return problems;
  }

  private checkContents(backup: Backup, isNew: boolean): string[] {
    const { volid, storage } = backup;
    try {
      const { contents, key } = this.readers[storage].read(nameOf(backup));
      const hasWrongKey = isNew && key !== this.keys.get(volid);
      return [
        ...volumeDifferences(volid, backup.contents, contents),
        ...(hasWrongKey ? [`${volid} is not encrypted with the key of its storage or source`] : []),
      ];
    } catch (error) {
      // `checkListings` demands that the node reports this damage.
      if (this.model.exposedToLoss.has(volid)) return [];
      return [`the backup ${volid} is damaged: ${String(error)}`];
    }
  }

  isRestorable(backup: Backup): boolean {
    try {
      this.readers[backup.storage].read(nameOf(backup));
      return true;
    } catch {
      return false;
    }
  }

  /** A backup is of no use if the user cannot see it, or is told that it is damaged. A damaged one must be marked. */
  private async checkListings(): Promise<string[]> {
    type Entry = { volid: string; protected?: number; unreadable?: string; verification?: { state: string } };
    const lists = backupStorages.map((name) =>
      this.environment.client.get<Entry[]>(`storage/${name}/content`),
    );
    const listed = new Map((await Promise.all(lists)).flat().map((entry) => [entry.volid, entry]));
    const { backups, exposedToLoss, failedVerifications } = this.model;
    const isDamaged = (backup: Backup) => exposedToLoss.has(backup.volid) && !this.isRestorable(backup);
    return [...new Set([...backups.keys(), ...listed.keys()])].flatMap((volid) => {
      const [backup, entry] = [backups.get(volid), listed.get(volid)];
      const isCorrect =
        backup &&
        entry &&
        !entry.unreadable &&
        (failedVerifications.has(volid) || (entry.verification?.state === 'failed') === isDamaged(backup)) &&
        Boolean(entry.protected) === (backup.exemption === 'protected');
      return isCorrect ? [] : [`the backup ${volid} is listed incorrectly: ${JSON.stringify(entry)}`];
    });
  }
}
