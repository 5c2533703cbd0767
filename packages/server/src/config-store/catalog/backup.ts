/** Backups, replication and scheduled jobs. */
import { Type } from '@ryokan/api/schema/types.ts';
import { inspectJson } from '../../host/records/json-record.ts';
import { defineDocument } from './define.ts';
import { ofGuest, secret, setting, workingState } from './policies.ts';

function withoutReplacedDisks(text: string): string {
  const state = inspectJson<{ replaced: unknown[] }>(
    Type.Object({ replaced: Type.Array(Type.Unknown()) }),
    text,
  ).value;
  return state?.replaced.length ? `${JSON.stringify({ ...state, replaced: [] })}\n` : text;
}

export const backupDocuments = {
  jobs: defineDocument({
    path: 'jobs.cfg',
    ...setting,
    onJoin: 'merge',
    inJoinPreview: true,
    shown: { to: ['Sys.Audit'] },
  }),
  cronJobs: defineDocument({ path: 'vzdump.cron', ...setting, onJoin: 'merge', inJoinPreview: true }),
  /** Precedes `jobLastRunOnNode`, whose path also matches. */
  jobRuns: defineDocument({
    path: 'jobs-state/{job}.runs/{node}',
    ...workingState,
    schema: Type.Array(Type.Object({ time: Type.Number(), status: Type.String(), guests: Type.Object({}) })),
    onDamage: 'reset',
  }),
  jobLastRun: defineDocument({ path: 'jobs-state/{job}', ...workingState }),
  jobLastRunOnNode: defineDocument({ path: 'jobs-state/{job}/{node}', ...workingState }),
  backupState: defineDocument({
    path: 'backup-state/{vmid}.json',
    ...ofGuest,
    pendingDeletions: [{ what: 'the expiry of replaced disks', cancel: withoutReplacedDisks }],
    schema: Type.Object({
      replaced: Type.Optional(
        Type.Array(
          Type.Object({
            volume: Type.String(),
            until: Type.Number(),
            trashDays: Type.Optional(Type.Number()),
          }),
        ),
      ),
      liveRestore: Type.Optional(Type.Object({ archive: Type.String(), volumes: Type.Array(Type.String()) })),
      restoringFrom: Type.Optional(Type.Array(Type.String())),
      lastCopies: Type.Optional(Type.Record(Type.String(), Type.Array(Type.String()))),
      adopted: Type.Optional(
        Type.Object({
          guest: Type.Object({ fingerprint: Type.String() }),
          volumes: Type.Array(Type.String()),
        }),
      ),
      lineage: Type.Optional(
        Type.Object({
          rtime: Type.Number(),
          own: Type.Array(Type.Number()),
          origins: Type.Optional(Type.Array(Type.Number())),
        }),
      ),
      earlierTests: Type.Optional(Type.Array(Type.Object({}))),
    }),
    onDamage: 'refuse',
  }),
  /** What a removed guest returns to when it is restored. `purged` has the options of a job that was removed with it. */
  removedGuest: defineDocument({
    path: 'removed-guests/{word}.json',
    ...workingState,
    schema: Type.Object({
      vmid: Type.Integer(),
      pool: Type.Optional(Type.String()),
      jobs: Type.Array(
        Type.Object({
          type: Type.String(),
          id: Type.String(),
          purged: Type.Optional(Type.Array(Type.Array(Type.String()))),
        }),
      ),
      forwards: Type.Array(
        Type.Object({
          proto: Type.String(),
          port: Type.Integer(),
          guestPort: Type.Integer(),
          count: Type.Optional(Type.Integer()),
          nodeAddress: Type.Optional(Type.String()),
          follows: Type.Boolean(),
          delegated: Type.Boolean(),
        }),
      ),
    }),
    file: 'hidden',
    onDamage: 'reset',
  }),
  /** The public part of the key in hexadecimal, and its creation time in seconds since the epoch. */
  recoveryKey: defineDocument({
    path: 'recovery-key.json',
    inJoinPreview: true,
    ...setting,
    onJoin: 'merge',
    schema: Type.Object({ publicKey: Type.String(), created: Type.Number() }),
    onDamage: 'refuse',
  }),
  /** The key that seals the copies of the nodes until the user fetches it. `recoveryKey` takes its place then. */
  unclaimedRecoveryKey: defineDocument({
    path: 'priv/unclaimed-recovery-key.json',
    ...secret,
    onJoin: 'discard',
    schema: Type.Object({ key: Type.String({ pattern: '^(?:[A-Z2-7]{4}-){12}[A-Z2-7]{4}$' }) }),
    onDamage: 'reset',
  }),
  replicationJobs: defineDocument({
    path: 'replication.cfg',
    ...setting,
    onJoin: 'replace',
    pendingDeletions: [
      {
        what: 'the removal of a replica',
        // With `local`, the job ends and its replica is set aside.
        cancel: (text: string) => text.replace(/^([ \t]+remove_job[ \t]+)full\b/gm, '$1local'),
      },
    ],
    shown: { to: ['VM.Audit'], everywhere: true },
  }),
  replicationState: defineDocument({
    path: 'replication-state/{id}.json',
    ...workingState,
    schema: Type.Object({ lastSync: Type.Optional(Type.Number()) }),
    onDamage: 'refuse',
  }),
};
