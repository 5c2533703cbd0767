/** API methods for the findings of the health checks, their history, mutes and the summary. */
import { defineMethod } from '../../method.ts';
// Registers the calendar event format used by schedules.
import '../../schema/calendar-event.ts';
import { Bit, Enum, Format, Node, Null, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const audits = { perm: '/', privs: ['Sys.Audit'] } as const;
const modifies = { perm: '/', privs: ['Sys.Modify'] } as const;

const Time = (description: string) =>
  Type.Integer({
    minimum: 0,
    description: `${description}, in seconds since the epoch.`,
    renderer: 'timestamp',
  });
const Severity = () => Enum(['info', 'unknown', 'warning', 'danger']);
const Status = () =>
  Enum(['ok', 'unknown', 'warning', 'danger'], {
    description: 'The highest severity among the findings that are not muted. Severity info counts as ok.',
  });
const FindingId = () =>
  Type.String({
    pattern: '^\\S+$',
    maxLength: 512,
    description: "ID of the finding, as 'ryokan doctor' shows it.",
  });

const described = {
  id: Type.String({ description: 'Stays the same for as long as the problem lasts.' }),
  severity: Severity(),
  text: Type.String({ description: 'What is wrong.' }),
  texts: Texts(),
  subject: Optional(Type.String({ description: 'The affected object, such as guest/100 or storage/local.' })),
};
const origin = {
  check: Type.String({ description: 'ID of the check.' }),
  node: Optional(Type.String({ description: 'Absent if the finding concerns the whole cluster.' })),
};
const details = {
  evidence: Optional(Type.String({ description: 'What was observed.' })),
  remedy: Optional(Type.String({ description: 'What to do about it.' })),
  action: Optional(Type.String({ description: 'ID of the API method that fixes the problem.' })),
  since: Time('When the problem was first seen'),
};

const Report = () =>
  Type.Object({
    status: Status(),
    findings: Type.Array(
      Type.Object({
        ...described,
        ...origin,
        ...details,
        nodes: Optional(
          Type.Array(Type.String(), { description: 'The affected nodes, if the cause is common to them.' }),
        ),
        'muted-until': Optional(Time('End of the mute')),
      }),
      { description: 'The most severe findings come first.' },
    ),
    checks: Type.Array(
      Type.Object({
        ...origin,
        status: Status(),
        muted: Optional(
          Type.Integer({
            description: 'Number of muted findings, which the status ignores. Absent if there are none.',
          }),
        ),
        time: Time('When the check last ended'),
      }),
    ),
  });

export const healthReport = defineMethod({
  id: 'cluster.health.report',
  verb: 'GET',
  path: '/cluster/health',
  description:
    'Findings of the health checks on all nodes. Quick checks run again, and slow ones return their last result. Findings about a guest also require VM.Audit.',
  params: Type.Object({}),
  returns: Report(),
  permission: audits,
  extension: true,
});

export const healthRefresh = defineMethod({
  id: 'cluster.health.refresh',
  verb: 'POST',
  path: '/cluster/health/refresh',
  description: 'Runs all health checks on all nodes now, and notifies of new and resolved findings at once.',
  params: Type.Object({}),
  returns: Report(),
  permission: { perm: '/', privs: ['Sys.Audit', 'Sys.Modify'] },
  extension: true,
});

const historyFilter = {
  since: Optional(Time('Earliest time')),
  until: Optional(Time('Latest time')),
  subject: Optional(
    Type.String({
      pattern: '^[a-z]+/\\S+$',
      maxLength: 256,
      description: 'Only this object, such as guest/100.',
    }),
  ),
  limit: Optional(
    Type.Integer({ minimum: 1, maximum: 5000, default: 500, description: 'Maximum number of events.' }),
  ),
};
const Events = () =>
  Type.Array(
    Type.Object({
      time: Time('When it happened'),
      change: Enum(['new', 'resolved']),
      ...described,
      ...origin,
    }),
  );

export const healthHistory = defineMethod({
  id: 'cluster.health.history',
  verb: 'GET',
  path: '/cluster/health/history',
  description: 'New and resolved findings, newest first. Lacks the events that an offline node has recorded.',
  params: Type.Object(historyFilter),
  returns: Events(),
  permission: audits,
  extension: true,
  cli: { command: 'ryokan health history', columns: ['time', 'change', 'severity', 'id', 'text'] },
});

export const healthMutes = defineMethod({
  id: 'cluster.health.mutes',
  verb: 'GET',
  path: '/cluster/health/mutes',
  description: 'Mutes that have not expired.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      id: Type.String(),
      until: Time('End of the mute'),
      severity: Severity(),
      user: Type.String(),
      comment: Optional(Type.String()),
    }),
  ),
  permission: audits,
  extension: true,
  cli: { command: 'ryokan health mutes', columns: ['id', 'until', 'user', 'comment'] },
});

export const healthMute = defineMethod({
  id: 'cluster.health.mute',
  verb: 'POST',
  dryRun: 'documents',
  path: '/cluster/health/mutes',
  description:
    'Mutes a finding, so that it sends no notification and does not count for the status. The mute does not cover a higher severity than the present one.',
  params: Type.Object({
    id: FindingId(),
    hours: Optional(
      Type.Integer({ minimum: 1, maximum: 8760, default: 168, description: 'Hours until the mute expires.' }),
    ),
    comment: Optional(Type.String({ maxLength: 512, description: 'Reason for the mute.' })),
  }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan health mute', args: ['id'] },
});

export const healthUnmute = defineMethod({
  id: 'cluster.health.unmute',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/health/mutes',
  description: 'Ends the mute of a finding.',
  params: Type.Object({ id: FindingId() }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan health unmute', args: ['id'] },
});

export const healthSummary = defineMethod({
  id: 'cluster.health.summary',
  verb: 'GET',
  path: '/cluster/health/summary',
  description: 'Schedule of the notification that lists all findings. Empty if the summary is turned off.',
  params: Type.Object({}),
  returns: Type.Object({ schedule: Optional(Type.String()), 'next-run': Optional(Time('Next summary')) }),
  permission: audits,
  extension: true,
  cli: { command: 'ryokan health summary status' },
});

export const healthSummarySet = defineMethod({
  id: 'cluster.health.summaryEnable',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/health/summary',
  description: 'Turns on a regular notification that lists all findings, or reports that there are none.',
  params: Type.Object({
    schedule: Optional(
      Format('pve-calendar-event', {
        maxLength: 128,
        default: 'mon 08:00',
        description: 'Schedule as a calendar event.',
      }),
    ),
  }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan health summary enable' },
});

export const healthSummaryDelete = defineMethod({
  id: 'cluster.health.summaryDisable',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/health/summary',
  description: 'Turns off the regular summary.',
  params: Type.Object({}),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan health summary disable' },
});

export const healthHeartbeat = defineMethod({
  id: 'cluster.health.heartbeat',
  verb: 'GET',
  path: '/cluster/health/heartbeat',
  description: 'Server that receives the heartbeat. Empty if the heartbeat is turned off.',
  params: Type.Object({}),
  returns: Type.Object({
    server: Optional(Type.String({ description: 'The URL without its path and credentials.' })),
  }),
  permission: audits,
  extension: true,
  cli: { command: 'ryokan health heartbeat status' },
});

export const healthHeartbeatSet = defineMethod({
  id: 'cluster.health.heartbeatEnable',
  verb: 'PUT',
  dryRun: 'documents',
  path: '/cluster/health/heartbeat',
  description: 'Makes each node request a URL every minute, so that an outside monitor notices its failure.',
  params: Type.Object({
    url: Type.String({
      secret: true,
      maxLength: 2048,
      description: 'URL for a GET request. Each node replaces {node} with its name.',
    }),
  }),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan health heartbeat enable' },
});

export const healthHeartbeatDelete = defineMethod({
  id: 'cluster.health.heartbeatDisable',
  verb: 'DELETE',
  dryRun: 'documents',
  path: '/cluster/health/heartbeat',
  description: 'Turns off the heartbeat.',
  params: Type.Object({}),
  returns: Null(),
  permission: modifies,
  extension: true,
  cli: { command: 'ryokan health heartbeat disable' },
});

export const nodeHealth = defineMethod({
  id: 'nodes.health',
  verb: 'GET',
  path: '/nodes/{node}/health',
  description: 'Results of the health checks of one node. The nodes of a cluster call this on each other.',
  params: Type.Object({
    node: Node(),
    run: Optional(
      Enum(['due', 'quick', 'all'], {
        default: 'due',
        description:
          'Checks to run first. With all, the node also notifies of its new and resolved findings.',
      }),
    ),
    cluster: Optional(Type.Boolean({ description: 'Include the checks of the whole cluster.' })),
    known: Optional(
      Type.String({
        pattern: '^[0-9a-f,]*$',
        maxLength: 4096,
        description: 'Revisions whose findings the caller has cached. The response omits these findings.',
      }),
    ),
  }),
  returns: Type.Object({
    clock: Type.Number({ description: 'Time of the node in milliseconds since the epoch.' }),
    elapsed: Optional(
      Type.Number({ description: 'Milliseconds from the arrival of the request until `clock`.' }),
    ),
    versions: Type.Record(Type.String(), Type.String()),
    results: Type.Array(
      Type.Object({
        check: Type.String(),
        scope: Enum(['node', 'cluster']),
        time: Time('When the check last ended'),
        complete: Bit('0: the check failed or has not ended, so findings may be missing.'),
        revision: Optional(Type.String({ description: 'Changes whenever the findings do.' })),
        findings: Type.Array(
          Type.Object({
            ...described,
            ...details,
            shared: Optional(Bit()),
            common: Optional(Bit()),
            magnitude: Optional(Type.Number()),
            guests: Optional(Type.Array(Type.Integer())),
          }),
        ),
      }),
    ),
  }),
  permission: { user: 'root' },
  proxyTo: 'node',
  extension: true,
});

export const nodeHealthHistory = defineMethod({
  id: 'nodes.health.history',
  verb: 'GET',
  path: '/nodes/{node}/health/history',
  description:
    'New and resolved findings that one node has recorded. The nodes of a cluster call this on each other.',
  params: Type.Object({ node: Node(), ...historyFilter }),
  returns: Events(),
  permission: { user: 'root' },
  proxyTo: 'node',
  extension: true,
});
