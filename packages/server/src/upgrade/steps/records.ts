/** Adds the fields that the records of earlier formats lack. */
import { join } from 'node:path';
import { runRecordFolder } from '../../backup/take/job-runs/unfinished-runs.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { update } from '../../config-store/store.ts';
import { readDirOrEmpty, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { changeRun, isUnfinished, type UpdateRun } from '../../procedures/updates/rolling/record.ts';
import { withIdentity } from '../../procedures/updates/rolling/recorded-guests.ts';
import type { UpgradeStep } from '../step.ts';

/** Returns undefined for a missing or damaged record, which is left to its reader. */
function parsed(text: string | undefined): object | undefined {
  try {
    const value: unknown = JSON.parse(text ?? '');
    return value instanceof Object ? value : undefined;
  } catch {
    return undefined;
  }
}

/** A record without `due` does not say which guests the run was for, so none of them counts as failed. */
export const backupRunRecords: UpgradeStep = {
  name: 'backup-run-records',
  changes: 'files',
  async run(services) {
    const folder = runRecordFolder(services);
    for (const name of readDirOrEmpty(folder).filter((file) => file.endsWith('.json'))) {
      const path = join(folder, name);
      const record = parsed(readTextIfPresent(path));
      if (record && !('due' in record))
        await writeFileAtomic(path, JSON.stringify({ ...record, due: { vmids: [], since: 0 } }), {
          mode: 0o600,
        });
    }
  },
};

/** The document was a single token, and later a list of tokens without the node that created them. */
export const joinTokenRecords: UpgradeStep = {
  name: 'join-token-records',
  changes: 'documents',
  async run({ store, settings: { node } }) {
    const complete = (text: string | undefined) => {
      const tokens = [parsed(text) ?? []].flat();
      if (tokens.every((token) => 'node' in Object(token))) return text ?? null;
      return JSON.stringify(tokens.map((token) => ({ node, ...token })));
    };
    await update(store, catalog.joinTokens.path(), complete, { author: 'upgrade' });
  },
};

/**
 * Records the present identity of the guests that a cluster update has yet to bring back. If the record does not say
 * which Ceph daemons were down before a reboot, the update waits for all of them.
 */
export const clusterUpdateRecord: UpgradeStep = {
  name: 'cluster-update-record',
  changes: 'documents',
  async run({ store }) {
    const text = store.get(catalog.clusterUpdate.path())?.text;
    const stored = text === undefined ? undefined : catalog.clusterUpdate.as<UpdateRun>().inspect(text).value;
    const complete = (run: UpdateRun): UpdateRun => ({
      ...run,
      nodes: run.nodes.map((progress) => ({
        ...progress,
        ...(progress.expected && {
          expected: { ...progress.expected, cephDown: progress.expected.cephDown ?? [] },
        }),
        guests: progress.guests.map((move) => (move.identity ? move : withIdentity(store, move))),
      })),
    });
    if (isUnfinished(stored) && JSON.stringify(complete(stored)) !== JSON.stringify(stored))
      await changeRun(store, 'upgrade', (run = stored) => complete(run));
  },
};
