/** Copies the daemon's messages about HA and the cluster into the event log, and logs the cluster's members. */
import { membersPath, readMembers, votersOf } from '../../cluster/members-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { type Logger, type LogLine, watchParts } from '../../host/log.ts';
import type { EventLog, NewEvent } from '../../tasks/event-log.ts';

/** Returns the event for a log line, or undefined if the line does not belong in the timeline. */
export function eventOf({ part, level, msg, node, missing, reason, upid }: LogLine): NewEvent | undefined {
  const message = String(msg);
  if (part !== 'ha' && part !== 'cluster') return undefined;
  // The roles of the manager and the agent change at every start of the daemon. Tasks have entries of their own.
  if (message.startsWith('status change') || upid !== undefined) return undefined;
  const details = [node, missing, reason].flat().filter((detail) => typeof detail === 'string');
  const text = details.length === 0 ? message : `${message}: ${details.join(', ')}`;
  return {
    kind: part,
    severity: level >= 50 ? 'error' : level >= 40 ? 'warning' : 'info',
    text,
    guests: [...new Set([...text.matchAll(/\b(?:vm|ct):(\d{3,9})\b/g)].map(([, vmid]) => Number(vmid)))],
  };
}

/** An HA round that fails is repeated every second, with the same messages. */
const repeatWindowMs = 60_000;

/** Returns a function that stops recording. */
export function recordEvents(store: ConfigStore, eventLog: EventLog, log: Logger): () => void {
  /** The last message about each guest, or about no guest. */
  const last = new Map<string, { readonly text: string; readonly timeMs: number }>();
  const stopLines = watchParts((line) => {
    const event = eventOf(line);
    if (!event) return;
    const key = `${event.kind} ${event.guests[0]}`;
    const [previous, text, timeMs] = [last.get(key), event.text, Date.now()];
    if (previous?.text === text && timeMs - previous.timeMs < repeatWindowMs) return;
    last.set(key, { text, timeMs });
    eventLog.add(event);
  });
  let logged = '';
  const logMembers = () => {
    const members = readMembers(store);
    if (!members) return;
    const [nodes, voters] = [Object.keys(members.nodes), votersOf(members)].map((names) => names.join(', '));
    const text = `members of cluster '${members.name}': ${nodes} (votes: ${voters})`;
    if (text !== logged) log.info({ part: 'cluster' }, text);
    logged = text;
  };
  const stopMembers = store.watch(membersPath, logMembers);
  logMembers();
  return () => {
    stopMembers();
    stopLines();
  };
}
