/** `ryokan list`. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { errorText } from '../../errors.ts';
import type { LocalCommand } from '../../local-command.ts';
import { freezeLine } from '../../output/freeze-text.ts';
import { readServices, serviceTable } from '../stacks/services.ts';
import { printRows } from '../template-commands.ts';
import { connectionLines, readConnection } from './connection.ts';
import { type GuestRow, guestLabel, listGuests } from './find-guest.ts';
import { guestHelp, guestSpec, namedGuests, note } from './guest-command.ts';

const titles = ['VMID', 'NAME', 'TYPE', 'STATUS', 'NODE', 'CPUS', 'MEMORY', 'DISK'];

const cellsOf = (guest: GuestRow): string[] => [
  String(guest.vmid),
  [guest.name, guest['display-name'] && `(${guest['display-name']})`].filter(Boolean).join(' '),
  guest.type === 'lxc' ? 'container' : 'VM',
  [
    guest.template ? 'template' : guest.status,
    guest.standby && (guest.standby === 'copy' ? '(standby)' : '(locked original)'),
    guest['ha-frozen'] && '(frozen)',
    guest.service && `(${guest.service === 'unknown' ? 'health unknown' : guest.service})`,
    guest.lock && `(${guest.lock})`,
  ]
    .filter(Boolean)
    .join(' '),
  guest.node,
  String(guest.maxcpu ?? ''),
  guest.maxmem ? readableSize(guest.maxmem) : '',
  guest.maxdisk ? readableSize(guest.maxdisk) : '',
];

export const listCommand: LocalCommand = {
  spec: { ...guestSpec('list', 'several'), required: [] },
  description:
    'Lists the VMs and containers of all nodes. With a name, also shows how to connect to that guest, and the services of a stack.',
  paramHelp: guestHelp,
  plain: true,
  async run(session, parsed) {
    const { system, output } = session;
    const isAll = parsed.params.guest === undefined;
    const guests = await (isAll ? listGuests(session) : namedGuests(session, parsed));
    if (guests.length === 0 && system.stdoutIsTerminal)
      note(session, "There are no guests yet. Try 'ryokan launch tiny demo'.");
    const connections = await Promise.all(
      guests.map((guest) =>
        isAll || guest.template || guest.status === 'unknown' ? undefined : readConnection(session, guest),
      ),
    );
    const services = await Promise.all(
      guests.map((guest, index) =>
        guest.stack && connections[index] && connections[index].state !== 'stopped'
          ? readServices(session, guest).catch((error: unknown) => void system.err(errorText(error)))
          : undefined,
      ),
    );
    const rows = guests.map((guest, index) => ({
      ...guest,
      connection: connections[index],
      services: services[index],
    }));
    const code = await printRows(session, rows, titles, (row) => cellsOf(row as GuestRow));
    if (output.format !== 'text') return code;
    for (const guest of guests)
      if (!output.quiet && guest['ha-frozen'] !== undefined) system.err(freezeLine(guest, guestLabel(guest)));
    for (const guest of guests)
      if (!isAll && guest.service && guest.warning) system.err(`${guestLabel(guest)}: ${guest.warning}\n`);
    for (const { connection, services, ...guest } of rows) {
      if (services) system.out(`\n${serviceTable(session, services)}`);
      if (connection) system.out(`\n${connectionLines(session, guest, connection)}`);
    }
    return code;
  },
};
