/** Standby jobs and the guests that must not start at this site. See docs/decisions/0029-standby.md. */
import { Type } from '@ryokan/api/schema/types.ts';
import { inspectJson } from '../../host/records/json-record.ts';
import { defineDocument } from './define.ts';
import { ofGuest, setting, workingState } from './policies.ts';

const markSchema = Type.Object({ since: Type.Number(), isCopy: Type.Optional(Type.Boolean()) });

/** After the config backup, the standby may have failed over and received data of its own. */
function withoutPermissionToOverwrite(text: string): string {
  const mark = inspectJson<{ since: number; isCopy?: boolean; kept?: string }>(markSchema, text).value;
  const cancelled = { isCopy: false, point: undefined, kept: undefined, volumes: undefined };
  return mark?.isCopy || mark?.kept ? `${JSON.stringify({ ...mark, ...cancelled })}\n` : text;
}

export const standbyDocuments = {
  /** See guests/core/config/standby-mark.ts. */
  standbyMark: defineDocument({
    path: 'standby-marks/{vmid}.json',
    ...ofGuest,
    file: 'read-only',
    shown: { to: ['VM.Audit'] },
    pendingDeletions: [{ what: 'the overwriting of a standby', cancel: withoutPermissionToOverwrite }],
    schema: markSchema,
    onDamage: 'refuse',
  }),
  /** See standby/records.ts. */
  standbyGuest: defineDocument({
    path: 'standby/{job}/guests/{word}.json',
    ...setting,
    onJoin: 'add',
    onRestore: 'keep-newer',
    schema: Type.Object({
      vmid: Type.Integer(),
      sourceVmid: Type.Integer(),
      type: Type.String(),
      identity: Type.Object({ fingerprint: Type.String() }),
      points: Type.Array(Type.Object({ volid: Type.String(), time: Type.Number(), received: Type.Number() })),
    }),
    onDamage: 'refuse',
  }),
  /** See standby/rehearsal-reports.ts. */
  standbyRehearsals: defineDocument({
    path: 'standby/{job}/rehearsals.json',
    ...workingState,
    schema: Type.Array(
      Type.Object({ time: Type.Number(), guests: Type.Array(Type.Object({ vmid: Type.Integer() })) }),
    ),
    onDamage: 'reset',
  }),
  /** Read only by the data upgrade, which moves it into the job history. */
  standbyRun: defineDocument({
    path: 'standby/{job}/last-run.json',
    ...workingState,
    schema: Type.Object({}),
    onDamage: 'reset',
  }),
};
