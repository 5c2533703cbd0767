/**
 * Sends log lines to journald under the unit names of Proxmox VE, so that `journalctl -u corosync` works
 * although no such unit exists. `journalctl -u` also matches the field OBJECT_SYSTEMD_UNIT if root has sent it.
 * See systemd.journal-fields(7) and https://systemd.io/JOURNAL_NATIVE_PROTOCOL/.
 */
import { fstatSync } from 'node:fs';
import { nativeLibrary } from './native/ffi.ts';

/** The units for each value of a log line's `part`. */
export const partUnits: ReadonlyMap<string, readonly string[]> = new Map([
  ['cluster', ['corosync']],
  ['store', ['pve-cluster']],
  ['ha', ['pve-ha-crm', 'pve-ha-lrm']],
]);

/** Converts a log level of pino. */
export const syslogPriority = (level: number): number =>
  level >= 60 ? 2 : level >= 50 ? 3 : level >= 40 ? 4 : level >= 30 ? 6 : 7;

/** Returns whether systemd has connected the file descriptor to the journal. See systemd.exec(5). */
export function isJournalStream(fd: number): boolean {
  if (!process.env.JOURNAL_STREAM) return false;
  const { dev, ino } = fstatSync(fd);
  return process.env.JOURNAL_STREAM === `${dev}:${ino}`;
}

const unixFamily = 1;
/** SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC. A stalled journald must not block the daemon. */
const socketType = 2 | 0o4000 | 0o2000000;

/** Node.js cannot send to a Unix datagram socket. */
const sender = nativeLibrary('libc.so.6', (libc) => {
  const fd: unknown = libc.func('int socket(int domain, int type, int protocol)')(unixFamily, socketType, 0);
  const sendto = libc.func('long sendto(int fd, void *data, size_t size, int flags, void *to, int toSize)');
  const family = Buffer.from(new Uint16Array([unixFamily]).buffer);
  const address = Buffer.concat([family, Buffer.from('/run/systemd/journal/socket\0')]);
  return (data: Buffer) => Number(sendto(fd, data, data.length, 0, address, address.length)) >= 0;
});

/** Resolves to false if journald has not taken the message. */
export async function sendToJournal(
  message: string,
  priority: number,
  units: readonly string[],
  identifier = 'ryokan',
) {
  const fields = [
    `MESSAGE=${message.replaceAll('\n', ' ')}`,
    `PRIORITY=${priority}`,
    `SYSLOG_IDENTIFIER=${identifier}`,
    ...units.map((unit) => `OBJECT_SYSTEMD_UNIT=${unit}.service`),
  ];
  const send = await sender().catch(() => undefined);
  return send?.(Buffer.from(`${fields.join('\n')}\n`)) === true;
}
