/**
 * Records what a self-test is about to create, and removes it again. Undos cannot do this, because the removal needs
 * the API of several nodes, which is not available while a starting daemon runs them.
 */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { backupConfig } from '@ryokan/api/methods/backup/backup.ts';
import { selftestFilesRemove } from '@ryokan/api/methods/cluster/selftest.ts';
import { lxcDestroy } from '@ryokan/api/methods/lxc/lxc.ts';
import { taskList, taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { qemuDestroy, qemuStop } from '@ryokan/api/methods/qemu/qemu.ts';
import { volumeDelete, volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { type Static, Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { guestOwner, salvageGuest } from '../../guests/core/guest-store.ts';
import { withoutTrash } from '../../guests/core/trash/guest.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import type { Services } from '../../node/services.ts';
import type { SelftestClient } from './client.ts';
import { selftestFolder } from './node-files.ts';

/** A guest, its backup if `storage` is set, or the temporary files on the node if there is no `vmid`. */
const Entry = Type.Object({
  node: Type.String(),
  vmid: Type.Optional(Type.Integer()),
  storage: Type.Optional(Type.String()),
});
export type JournalEntry = Static<typeof Entry>;
const schema = Type.Object({ upid: Type.String(), entries: Type.Array(Entry) });

export const journalFile = defineStateFile<Static<typeof schema>, { paths: DataPaths; id: string }>({
  path: ({ paths, id }) => join(selftestFolder(paths), `journal-${id}.json`),
  schema,
  onDamage: 'refuse',
});

export const journalIds = (paths: DataPaths): string[] =>
  readDirOrEmpty(selftestFolder(paths)).flatMap((name) => /^journal-(\w+)\.json$/.exec(name)?.[1] ?? []);

export class Journal {
  constructor(
    private readonly services: Services,
    readonly id: string,
    private readonly upid: string,
    private entries: JournalEntry[] = [],
  ) {}

  /** The name of the run's guests and the notes of its backups. Only objects that have it are removed. */
  get marker(): string {
    return `selftest-${this.id}`;
  }

  add(entry: JournalEntry): Promise<void> {
    return this.save([...this.entries, entry]);
  }

  /** Removes the selected objects and their entries. Continues after a failure, and then rejects with all failures. */
  async remove(api: SelftestClient, isSelected = (_entry: JournalEntry): boolean => true): Promise<void> {
    const failures: AnyText[] = [];
    for (const entry of this.entries.filter(isSelected)) {
      try {
        await this.removeObject(api, entry);
        await this.save(this.entries.filter((other) => other !== entry));
      } catch (error) {
        failures.push(joinTexts([Object.values(entry).join('/'), textOf(error)], ': '));
      }
    }
    if (failures.length === 0) return;
    throw new RyokanError(
      'failed',
      msg`[selftest.notRemoved] some objects of ${this.marker} are left, and the node will try again to remove them: ${joinTexts(failures, '; ')}`,
    );
  }

  private async save(entries: JournalEntry[]): Promise<void> {
    const place = { paths: this.services.paths, id: this.id };
    if (entries.length > 0) await journalFile.write(place, { upid: this.upid, entries });
    else await rm(journalFile.path(place), { force: true });
    this.entries = entries;
  }

  private async removeObject(api: SelftestClient, { node, vmid, storage }: JournalEntry): Promise<void> {
    if (vmid !== undefined && storage === undefined) return this.removeGuest(api, vmid);
    if (!(await api.nodes()).some((member) => member.node === node)) return;
    if (vmid === undefined || storage === undefined)
      return void (await api.call(selftestFilesRemove, { node, id: this.id }));
    if (!this.services.storage.configs().some((config) => config.storage === storage)) return;
    await this.waitForTasks(api, node, vmid, false);
    for (const { volid: volume, notes } of await api.call(volumeList, {
      node,
      storage,
      vmid,
      content: 'backup',
    })) {
      // A backup has no notes if its task was interrupted at the end, or may not store them.
      const text = notes || (await api.call(backupConfig, { node, volume }));
      if (text.includes(this.marker)) await api.task(volumeDelete, { node, storage, volume });
    }
  }

  private async removeGuest(api: SelftestClient, vmid: number): Promise<void> {
    const guest = await this.findGuest(vmid);
    if (!guest || !(guest.isOurs || guest.isBeingCreated)) return;
    const { node } = guest;
    const hadTasks = await this.waitForTasks(api, node, vmid, guest.isOurs);
    // The tasks may have completed the guest, removed it or moved it to another node.
    if (hadTasks || !isDeepStrictEqual(await this.findGuest(vmid), guest)) return this.removeGuest(api, vmid);
    if (!guest.isOurs)
      throw new RyokanError('state', msg`[selftest.beingCreated] the guest is still being created`);
    const removal = { node, vmid, ...withoutTrash(this.services.store) };
    if (guest.type === 'lxc') return void (await api.task(lxcDestroy, { ...removal, force: true }));
    await api.task(qemuStop, { node, vmid, skiplock: true });
    await api.task(qemuDestroy, { ...removal, skiplock: true });
  }

  private async findGuest(vmid: number) {
    const { store, membership } = this.services;
    await membership.catchUp();
    const owner = guestOwner(store, vmid);
    if (!owner) return undefined;
    const { name, hostname, lock } = salvageGuest(store, owner.type, owner.node, vmid).file.properties;
    return { ...owner, isOurs: (name ?? hostname) === this.marker, isBeingCreated: lock === 'create' };
  }

  /** Returns true if the guest had tasks. Migrations and backups can take indefinitely, so `stops` aborts them. */
  private async waitForTasks(
    api: SelftestClient,
    node: string,
    vmid: number,
    stops: boolean,
  ): Promise<boolean> {
    const tasks = await api.call(taskList, { node, vmid, source: 'active' });
    for (const { upid, type } of tasks) {
      if (stops && ['qmigrate', 'vzdump'].includes(type)) await api.call(taskStop, { node, upid });
      await api.waitForEnd(node, upid);
    }
    return tasks.length > 0;
  }
}
