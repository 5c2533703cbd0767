/** The interface to a node's system log, which is the journal or, without systemd, the daemon's log file. */

export interface LogEntry {
  readonly cursor: string;
  /** Microseconds since the epoch. */
  readonly time: number;
  readonly boot: string;
  readonly host: string;
  readonly identifier: string;
  readonly pid: number | undefined;
  readonly priority: number;
  readonly message: string;
}

export interface LogFilter {
  /** Seconds since the epoch, both inclusive. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  /** `4` for the priorities 0 to 4, or a range such as `3..4`. */
  readonly priority?: string | undefined;
  readonly unit?: string | undefined;
  readonly identifiers?: readonly string[] | undefined;
  readonly kernel?: boolean | undefined;
  readonly search?: string | undefined;
}

export interface LogPosition {
  readonly direction: 'older' | 'newer';
  /** The entry at this cursor is not read. Without a cursor, reading starts at one end of the log. */
  readonly cursor?: string | undefined;
}

export interface LogSource {
  /** Passes the matching entries to `onEntry`, until it returns false. */
  read(
    filter: LogFilter,
    position: LogPosition,
    onEntry: (entry: LogEntry) => boolean,
    signal: AbortSignal,
  ): Promise<void>;
  /** Passes all matching lines to `onLine`, oldest first, in the format of `journalctl -o short`. */
  readText(filter: LogFilter, onLine: (line: string) => void, signal: AbortSignal): Promise<void>;
  /** Access by position, for a source that knows its length without reading the entries. */
  readonly index?: {
    count(signal: AbortSignal): Promise<number>;
    /** Passes the last `count` entries to `onEntry`, oldest first, until it returns false. */
    readLast(count: number, onEntry: (entry: LogEntry) => boolean, signal: AbortSignal): Promise<void>;
  };
  /** Returns the sorted values that occur in the log. */
  list(field: 'identifiers' | 'units', signal: AbortSignal): Promise<string[]>;
}

/** Formats an entry like `journalctl -o short`, in the local time of the node. */
export function shortLine({ time, host, identifier, pid, message }: LogEntry): string {
  const [, month, day, , clock] = new Date(time / 1000).toString().split(' ');
  return `${month} ${day} ${clock} ${host} ${identifier}${pid === undefined ? '' : `[${pid}]`}: ${message}`;
}

/** The units of Proxmox VE whose work another unit does here. */
const unitAliases: ReadonlyMap<string, string> = new Map([
  ...['pvedaemon', 'pveproxy', 'pvestatd', 'pvescheduler', 'spiceproxy', 'pve-firewall', 'qmeventd'].map(
    (name) => [name, 'ryokan'] as const,
  ),
  ['pve-guests', 'ryokan-guests'],
  ['sshd', 'ssh'],
]);

/** Returns the name under which a unit logs, without the suffix `.service`. */
export function loggingUnit(unit: string): string {
  const name = unit.replace(/\.service$/, '');
  return unitAliases.get(name) ?? name;
}
