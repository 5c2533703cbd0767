/**
 * API methods for the audit log, which records who did what, from where and with what result. Not part of the
 * public API.
 */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Null, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const audits = { perm: '/', privs: ['Sys.Audit'] } as const;

const filters = {
  user: Optional(
    Type.String({ maxLength: 128, description: 'User or full token ID. A trailing * matches any ending.' }),
  ),
  method: Optional(
    Enum(['POST', 'PUT', 'DELETE', 'GET'], {
      description: 'HTTP method. For GET, only rejected requests are logged.',
    }),
  ),
  path: Optional(Type.String({ maxLength: 256, description: 'Part of the path: /qemu/100/.' })),
  from: Optional(Type.String({ maxLength: 64, description: 'Address of the client.' })),
  result: Optional(
    Enum(['ok', 'refused', 'failed'], {
      description: 'refused: not logged in, or a missing privilege; failed: any other error.',
    }),
  ),
  since: Optional(Type.Integer({ minimum: 0, description: 'Seconds since the epoch.' })),
  until: Optional(Type.Integer({ minimum: 0, description: 'Seconds since the epoch.' })),
};

export const auditList = defineMethod({
  id: 'cluster.audit',
  verb: 'GET',
  path: '/cluster/audit',
  description: 'Records of the audit log, newest first.',
  params: Type.Object({
    ...filters,
    before: Optional(
      Type.Integer({ minimum: 1, description: 'Only records before this number: the next page.' }),
    ),
    limit: Optional(Type.Integer({ minimum: 1, maximum: 1000, default: 100 })),
  }),
  returns: Type.Array(
    Type.Object({
      seq: Type.Integer(),
      time: Type.Integer({ description: 'Milliseconds since the epoch.' }),
      user: Type.String({ description: 'User of the request. Empty without a login.' }),
      from: Type.String({ description: "Address of the client; 'local' for root's command line." }),
      agent: Optional(Type.String()),
      session: Optional(Type.String()),
      method: Type.String(),
      path: Type.String(),
      operation: Optional(Type.String()),
      route: Optional(Type.String({ description: 'The path of the operation, with its placeholders.' })),
      'task-type': Optional(Type.String({ description: 'The type of task that the operation starts.' })),
      params: Optional(Type.Record(Type.String(), Type.Unknown(), { description: 'Without secrets.' })),
      result: Enum(['ok', 'refused', 'failed']),
      reason: Optional(Type.String()),
      upid: Optional(Type.String({ description: 'The task that does the work.' })),
      skipped: Optional(
        Type.Integer({ description: 'Number of further refusals like this one that were not logged.' }),
      ),
      hash: Type.String({ description: 'SHA-256 of the previous hash and this record.' }),
    }),
  ),
  permission: audits,
  extension: true,
  cli: {
    command: 'ryokan audit list',
    columns: ['seq', 'time', 'user', 'from', 'method', 'path', 'result', 'reason'],
  },
});

export const auditExport = defineMethod({
  id: 'cluster.auditExport',
  verb: 'GET',
  path: '/cluster/audit/export',
  description: 'Audit records as stored: one JSON object per line, newest first, at most 50000.',
  params: Type.Object(filters),
  returns: Null(),
  permission: audits,
  extension: true,
});

export const auditVerify = defineMethod({
  id: 'cluster.auditVerify',
  verb: 'GET',
  path: '/cluster/audit/verify',
  description: 'Verifies the audit log: detects records that were changed, added or removed.',
  params: Type.Object({}),
  returns: Type.Object({
    ok: Bit(),
    records: Type.Integer(),
    first: Type.Integer({ description: 'More than 1 when old files have been removed.' }),
    last: Type.Integer(),
    problems: Type.Array(Type.String()),
    texts: Texts(),
  }),
  permission: audits,
  extension: true,
  cli: { command: 'ryokan audit verify' },
});
