/** Implements `ryokan log` and `ryokan timeline`. */
import { parseLocalTime } from '@ryokan/api/methods/node/local-time.ts';
import type { ParsedArguments } from '../arguments.ts';
import { guestParam } from '../command.ts';
import { exitCode, UsageError } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { isRecord, machineReadableText } from '../output/render.ts';
import { printable } from '../output/width.ts';
import type { Session } from '../session.ts';
import { findGuest } from './everyday/find-guest.ts';

const followIntervalMs = 1000;
const secondsPerUnit: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };

const timeParams = { since: { type: 'string' }, until: { type: 'string' } } as const;
const timeHelp = {
  since: { description: "Start: a local time such as '2026-01-31 08:00', or an age such as 30m, 2h or 7d." },
  until: { description: 'End, in the same format.' },
};

/** Converts a local time, an age or a number of seconds since the epoch. Returns undefined for anything else. */
export function epochOf(text: string, nowMs = Date.now()): number | undefined {
  const [, amount, unit] = /^(\d+)([smhd])?$/.exec(text) ?? [];
  if (unit) return Math.max(0, Math.floor(nowMs / 1000) - Number(amount) * (secondsPerUnit[unit] ?? 1));
  if (amount) return Number(amount);
  return parseLocalTime(text);
}

/** Returns the options with these names and the time range, as parameters of an API call. */
function queryOf(parsed: ParsedArguments, names: readonly string[], command: string): Record<string, string> {
  const query: Record<string, string> = {};
  for (const name of [...names, ...Object.keys(timeParams)]) {
    const text = singleParam(parsed, name);
    if (text === undefined) continue;
    const value = name in timeParams ? epochOf(text) : text;
    if (value === undefined)
      throw new UsageError(`--${name}: '${text}' is not a time such as '2026-01-31 08:00' or 2h`, command);
    query[name] = String(value);
  }
  return query;
}

const localTime = (timeMs: number): string => new Date(timeMs).toLocaleString('sv-SE');

/** A full page can omit the start of the requested time, which would look as if nothing had happened then. */
function noteIfCutOff(
  { system }: Pick<Session, 'system'>,
  query: Record<string, string>,
  isFull: boolean,
): void {
  if (isFull && query.since !== undefined)
    system.err(
      'note: only the newest entries are shown. Raise --limit, or add --until, to see earlier ones\n',
    );
}

/** Prints one page of the system log, and returns the cursor after it. */
async function printLogPage(session: Session, node: string, query: Record<string, string>) {
  const { system, output } = session;
  const path = `/nodes/${encodeURIComponent(node)}/journal`;
  const { data } = await session.api.call('GET', path, { ...query, structured: '1' });
  const records = Array.isArray(data) ? data.filter(isRecord) : [];
  const entries = records.filter(({ ty }) => ty === undefined);
  const machine = await machineReadableText(entries, output.format);
  const lines = records.flatMap(({ ty, t, id, pid, msg }) => {
    if (ty !== undefined) return ty === 'reboot' ? ['-- Reboot --'] : [];
    const text = `${localTime(Number(t) / 1000)} ${id}${pid === undefined ? '' : `[${pid}]`}: ${msg}`;
    return text.replaceAll('\n', '\n    ').split('\n');
  });
  if (entries.length > 0 || query.startcursor === undefined)
    system.out(machine ?? lines.map((line) => `${printable(line)}\n`).join(''));
  noteIfCutOff(session, query, entries.length >= Number(query.lastentries));
  return String(records.findLast(({ ty }) => ty === 'cursor')?.c ?? query.startcursor ?? '');
}

const logCommand: LocalCommand = {
  spec: {
    words: 'ryokan log',
    args: [],
    params: { ...timeParams, node: { type: 'string', format: 'pve-node' }, follow: { type: 'boolean' } },
    required: [],
    implied: [],
  },
  inherits: {
    method: 'nodes.journal',
    except: [
      'node',
      'since',
      'until',
      'lastentries',
      'startcursor',
      'endcursor',
      'structured',
      'identifiers',
      'units',
    ],
  },
  description: 'Shows the last 100 lines of the system log of a node, or as many as --limit says.',
  paramHelp: {
    ...timeHelp,
    node: { description: 'Default: this node.' },
    follow: { description: 'Keep printing new lines. Stop it with Ctrl-C.' },
  },
  async run(session, parsed) {
    const node = singleParam(parsed, 'node') ?? session.localNode;
    const query = queryOf(parsed, ['unit', 'service', 'priority', 'kernel', 'search'], 'ryokan log');
    if (!/^([0-7](\.\.[0-7])?)?$/.test(query.priority ?? ''))
      throw new UsageError(
        `--priority: '${query.priority}' is not a number from 0 (emergency) to 7 (debug), or a range such as 3..4`,
        'ryokan log',
      );
    const lastentries = String(session.output.limit ?? 100);
    let startcursor = await printLogPage(session, node, { ...query, lastentries });
    while (singleParam(parsed, 'follow') === '1') {
      await session.system.sleep(followIntervalMs);
      startcursor = await printLogPage(session, node, { ...query, startcursor });
    }
    return exitCode.ok;
  },
};

function timelineLines(entry: Record<string, unknown>): string[] {
  const { time, kind, node, user, changes, undo, 'present-vmid': vmid } = entry;
  const text = vmid === undefined ? entry.text : `${entry.text} [now VMID ${vmid}]`;
  const origin = [user, node].filter((part) => part !== undefined).join(', ');
  return [
    `${localTime(Number(time))}  ${String(kind).padEnd(7)}  ${text}${origin === '' ? '' : ` (${origin})`}${undo ? `  [ryokan undo ${undo}]` : ''}`,
    ...(Array.isArray(changes) ? changes.map((line) => `${' '.repeat(32)}${line}`) : []),
  ];
}

const timelineCommand: LocalCommand = {
  spec: {
    words: 'ryokan timeline',
    args: ['vmid'],
    params: { ...timeParams, vmid: guestParam },
    required: [],
    implied: [],
  },
  inherits: { method: 'cluster.timeline', except: ['since', 'until', 'limit'] },
  description:
    'Shows the last 100 tasks, configuration changes, HA decisions and findings of the cluster or of one guest, oldest first.',
  paramHelp: { ...timeHelp, vmid: { description: 'Name or VMID of a guest, or the VMID of a removed one.' } },
  async run(session, parsed) {
    const { api, system, output } = session;
    const query = queryOf(parsed, ['vmid', 'kind', 'before'], 'ryokan timeline');
    if (query.vmid && /\D/.test(query.vmid)) query.vmid = String((await findGuest(session, query.vmid)).vmid);
    const { data } = await api.call('GET', '/cluster/timeline', {
      ...query,
      limit: String(output.limit ?? 100),
    });
    const { entries, missing, next } = data as {
      entries: Record<string, unknown>[];
      missing: string[];
      next?: string;
    };
    const lines = entries.toReversed().flatMap(timelineLines);
    const machine = await machineReadableText(data, output.format);
    system.out(machine ?? lines.map((line) => `${printable(line)}\n`).join(''));
    noteIfCutOff({ system }, query, next !== undefined);
    if (missing.length > 0)
      system.err(`warning: the entries of these nodes could not be read: ${missing.join(', ')}\n`);
    return exitCode.ok;
  },
};

export const logCommands: readonly LocalCommand[] = [logCommand, timelineCommand];
