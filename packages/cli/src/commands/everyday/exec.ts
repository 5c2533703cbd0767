/** `ryokan exec` runs a command in a guest, without a network or a login. */

import { isatty } from 'node:tty';
import type { ParamValues } from '../../arguments.ts';
import { UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import type { Session } from '../../session.ts';
import { commandInService, serviceHelp, serviceOf, serviceParam } from '../stacks/services.ts';
import { findGuest, type GuestRow, guestLabel } from './find-guest.ts';
import { guestHelp, guestSpec } from './guest-command.ts';
import { GuestProcess, writerOf } from './guest-stream.ts';

/** Returns true if `execInGuest` gives the command a terminal. */
export const getsTerminal = ({ type }: GuestRow): boolean => type === 'lxc' && isatty(0) && isatty(1);

/** Connects the command to the standard streams of this process, and returns its exit code. */
export async function execInGuest(
  session: Session,
  guest: GuestRow,
  argv: readonly string[],
  options: ParamValues = {},
): Promise<number> {
  const hasTerminal = getsTerminal(guest);
  const isTyped = hasTerminal || (guest.type === 'qemu' && isatty(0));
  const command = await GuestProcess.start(
    session,
    guest,
    argv,
    isTyped ? { ...options, terminal: '1' } : options,
  );
  // Node.js creates these streams on first use, which can take 5 ms. The command is already starting.
  const { stdin, stdout, stderr } = process;
  const resize = () => command.resize(stdout.columns, stdout.rows);
  if (hasTerminal) {
    // Node.js restores the terminal's mode when it exits, also after a signal.
    stdin.setRawMode(true);
    stdout.on('resize', resize);
    resize();
  }
  try {
    return await command.wait({ stdin, stdout: writerOf(stdout), stderr: writerOf(stderr) });
  } finally {
    stdout.off('resize', resize);
  }
}

const spec = guestSpec('exec', 'one', {
  command: { type: 'array' },
  'as-program': { type: 'boolean' },
  ...serviceParam,
});

export const execCommand: LocalCommand = {
  spec: { ...spec, args: ['guest', 'command'], required: ['guest', 'command'], endsWithCommand: true },
  description:
    'Runs a command as root in a guest, and returns its exit code. A VM needs the guest agent. Example: ryokan exec demo -- uname -r',
  paramHelp: {
    ...guestHelp,
    ...serviceHelp,
    command: { description: 'Program and arguments. No shell is involved. Put the options before it.' },
    'as-program': { description: 'In an application, run the command as the user of its program.' },
  },
  async run(session, parsed) {
    const guest = await findGuest(session, singleParam(parsed, 'guest') ?? '');
    const asProgram = singleParam(parsed, 'as-program') === '1';
    if (asProgram && guest.type !== 'lxc')
      throw new UsageError(`${guestLabel(guest)} is not an application container`, spec.words);
    const argv = [parsed.params.command ?? []].flat();
    const service = serviceOf(guest, parsed, spec.words);
    if (service) return execInGuest(session, guest, commandInService(service, argv, getsTerminal(guest)));
    return execInGuest(session, guest, argv, asProgram ? { 'as-program': '1' } : {});
  },
};
