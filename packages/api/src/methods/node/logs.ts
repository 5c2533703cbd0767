/** API methods for the system log, the access log and the system report of a node. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Node, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const readsLogs = { perm: '/nodes/{node}', privs: ['Sys.Syslog'] } as const;

/** The end of the year 9999. */
const maxEpoch = 253_402_300_799;
const Epoch = (description: string) =>
  Optional(
    Type.Integer({ minimum: 0, maximum: maxEpoch, description: `${description} Seconds since the epoch.` }),
  );
const Flag = (description: string) => Optional(Type.Boolean({ default: false, description }));
const JournalCursor = (description: string) =>
  Optional(Type.String({ pattern: '^[A-Za-z0-9=;]*$', maxLength: 512, description }));

const JournalRecord = Type.Object({
  ty: Optional(
    Enum(['cursor', 'host', 'reboot', 'identifiers', 'units'], { description: 'Absent for a log entry.' }),
  ),
  t: Optional(Type.Integer({ description: 'Microseconds since the epoch.' })),
  id: Optional(Type.String({ description: 'Syslog identifier.' })),
  pid: Optional(Type.Integer()),
  p: Optional(Type.Integer({ description: 'Priority, from 0 (emergency) to 7 (debug).' })),
  msg: Optional(Type.String()),
  c: Optional(Type.String({ description: 'Cursor.' })),
  h: Optional(Type.String({ description: 'Host name of the entries that follow.' })),
  ids: Optional(Type.Array(Type.String())),
  names: Optional(Type.Array(Type.String())),
});

export const nodeJournal = defineMethod({
  id: 'nodes.journal',
  verb: 'GET',
  path: '/nodes/{node}/journal',
  description:
    'Lines of the system log, oldest first and at most 50000. The first and the last item are cursors. Without systemd, lines of the daemon log.',
  params: Type.Object({
    node: Node(),
    since: Epoch('Only entries from this time on.'),
    until: Epoch('Only entries up to this time.'),
    lastentries: Optional(Type.Integer({ minimum: 0, description: 'Maximum number of entries.' })),
    startcursor: JournalCursor('Only entries after this cursor: the last item of an earlier response.'),
    endcursor: JournalCursor('Only entries before this cursor: the first item of an earlier response.'),
    priority: Optional(
      Type.String({
        pattern: '^([0-7](\\.\\.[0-7])?)?$',
        description: 'Only this priority and more urgent ones, or a range such as 3..4.',
      }),
    ),
    service: Optional(
      Type.String({
        maxLength: 128,
        pattern: '^[A-Za-z0-9_.@:*?!\\[\\]\\/-]+$',
        description: 'Only syslog identifiers that match this glob.',
      }),
    ),
    unit: Optional(
      Type.String({ maxLength: 256, pattern: '^[A-Za-z0-9_.@:-]+$', description: 'Only this systemd unit.' }),
    ),
    kernel: Flag('Only messages of the kernel.'),
    search: Optional(
      Type.String({
        maxLength: 256,
        pattern: '^[^\\x00-\\x1f]*$',
        description: 'Only messages that contain this text, ignoring case (extension).',
      }),
    ),
    structured: Flag('Return records instead of lines.'),
    identifiers: Flag("With 'structured', add a record of all syslog identifiers."),
    units: Flag("With 'structured', add a record of all units."),
  }),
  returns: Type.Array(Type.Union([Type.String(), JournalRecord])),
  permission: readsLogs,
  proxyTo: 'node',
});

const LocalTime = (description: string) =>
  Optional(Type.String({ pattern: '^\\d{4}-\\d{2}-\\d{2}( \\d{2}:\\d{2}(:\\d{2})?)?$', description }));

export const nodeSyslog = defineMethod({
  id: 'nodes.syslog',
  verb: 'GET',
  path: '/nodes/{node}/syslog',
  description: "Numbered lines of the system log, oldest first. On a long log, 'journal' is much faster.",
  params: Type.Object({
    node: Node(),
    start: Optional(Type.Integer({ minimum: 0, description: 'Number of lines to skip.' })),
    limit: Optional(Type.Integer({ minimum: 0, description: 'Maximum number of lines. Default: 50.' })),
    since: LocalTime('Only lines from this local time of the node on.'),
    until: LocalTime('Only lines up to this local time of the node.'),
    service: Optional(
      Type.String({ maxLength: 128, pattern: '^[ -~]*$', description: 'Only this systemd unit.' }),
    ),
  }),
  returns: Type.Array(Type.Object({ n: Type.Integer(), t: Type.String() })),
  permission: readsLogs,
  proxyTo: 'node',
});

export const nodeReport = defineMethod({
  id: 'nodes.report',
  verb: 'GET',
  path: '/nodes/{node}/report',
  description: 'System report for troubleshooting, without secrets and notes.',
  params: Type.Object({ node: Node() }),
  returns: Type.String(),
  permission: { perm: '/nodes/{node}', privs: ['Sys.Audit'] },
  proxyTo: 'node',
  cli: { command: 'pvereport' },
});

const Search = (description: string) => Optional(Type.String({ maxLength: 1024, description }));
const Status = (description: string) => Optional(Type.Integer({ minimum: 100, maximum: 999, description }));
const AccessCursor = (description: string) =>
  Optional(Type.String({ pattern: '^[A-Za-z0-9._-]+$', maxLength: 128, description }));

const accessFilters = {
  node: Node(),
  since: Epoch('Only requests from this time on.'),
  until: Epoch('Only requests up to this time.'),
  'auth-id': Search('Only users and API tokens that contain this text, ignoring case.'),
  'auth-id-exact': Flag("Compare the whole 'auth-id'. '-' then selects requests without a login."),
  client: Optional(Format('ip', { description: 'Only this client address.' })),
  method: Optional(Type.String({ maxLength: 32, description: 'Only this HTTP method.' })),
  path: Search('Only paths that contain this text.'),
  'path-group': Search('Only this path group of the statistics.'),
  search: Search('Only requests whose client, user or path contains this text, ignoring case.'),
  'min-status': Status('Lowest HTTP status.'),
  'max-status': Status('Highest HTTP status.'),
};

const coverage = {
  complete: Bit('0 if further requests may match.'),
  gaps: Type.Array(Type.Object({ file: Type.String() }), {
    description: 'Always empty, because the files are not compressed.',
  }),
  'invalid-lines': Type.Integer(),
  'searched-back-to': Optional(Type.Integer({ description: 'Time of the oldest request that was read.' })),
};

export const nodeAccessLog = defineMethod({
  id: 'nodes.accessLog',
  verb: 'GET',
  path: '/nodes/{node}/access-log',
  description: 'API requests that the node has received over HTTPS, newest first.',
  params: Type.Object({
    ...accessFilters,
    limit: Optional(Type.Integer({ minimum: 1, maximum: 1000, default: 500 })),
    cursor: AccessCursor("Continue with older requests: the 'next-cursor' of the previous page."),
    after: AccessCursor("Only newer requests: the 'head-cursor' of an earlier page."),
  }),
  returns: Type.Object({
    entries: Type.Array(
      Type.Object({
        time: Type.Integer(),
        'utc-offset': Type.Integer({ description: "Offset of the node's time zone in seconds." }),
        client: Optional(Type.String()),
        'auth-id': Optional(Type.String()),
        method: Type.String(),
        uri: Type.String({ description: 'Only root@pam sees query values, and never secret ones.' }),
        'http-version': Type.String(),
        status: Optional(Type.Integer({ description: 'Absent if another node has responded.' })),
        size: Optional(Type.Integer({ description: 'Uncompressed size of the response in bytes.' })),
      }),
    ),
    'next-cursor': Optional(Type.String()),
    'head-cursor': Optional(Type.String()),
    ...coverage,
  }),
  permission: readsLogs,
  proxyTo: 'node',
});

const counts = {
  requests: Type.Integer(),
  'client-errors': Type.Integer(),
  'server-errors': Type.Integer(),
  unauthenticated: Type.Integer(),
};
const Ranking = () =>
  Type.Object({
    rows: Type.Array(Type.Object({ key: Optional(Type.String()), last: Type.Integer(), ...counts })),
    others: Type.Object(counts),
    tracked: Type.Integer({ description: 'Number of values that were counted separately.' }),
    truncated: Bit('There were too many values to count each separately.'),
  });

export const nodeAccessLogStats = defineMethod({
  id: 'nodes.accessLog.stats',
  verb: 'GET',
  path: '/nodes/{node}/access-log/stats',
  description: 'Counts the requests in the access log, by default those of the last day.',
  params: Type.Object({
    ...accessFilters,
    top: Optional(Type.Integer({ minimum: 1, maximum: 100, default: 10, description: 'Rows per list.' })),
    bucket: Optional(Type.Integer({ minimum: 1, description: 'Seconds per bar of the histogram.' })),
  }),
  returns: Type.Object({
    since: Type.Integer(),
    until: Type.Integer(),
    covered: Type.Array(Type.Object({ file: Type.String(), start: Type.Integer(), end: Type.Integer() })),
    total: Type.Object(counts),
    histogram: Type.Object({
      start: Type.Integer(),
      bucket: Type.Integer(),
      counts: Type.Array(Type.Object(counts)),
    }),
    clients: Ranking(),
    'auth-ids': Ranking(),
    'path-groups': Ranking(),
    statuses: Ranking(),
    ...coverage,
  }),
  permission: readsLogs,
  proxyTo: 'node',
});
