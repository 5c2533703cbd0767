/** Finds out what a path is in a guest, and whether the guest has the programs for a copy. */
import type { ParamValues } from '../../../arguments.ts';
import { ApiError } from '../../../errors.ts';
import type { Session } from '../../../session.ts';
import { type GuestRow, guestLabel } from '../find-guest.ts';
import { GuestProcess } from '../guest-stream.ts';
import { Message } from './transfer.ts';

export interface GuestPath {
  readonly kind: 'folder' | 'file' | 'missing';
  /** The permission bits, without those such as set-user-ID. */
  readonly mode: number;
  /** Parameters of `exec` for further commands. */
  readonly options: ParamValues;
}

const notFound = 127;

const script = `
for program in $2; do command -v "$program" >/dev/null || exit ${notFound}; done
if [ -d "$1" ]; then kind=folder; elif [ -e "$1" ]; then kind=file; else kind=missing; fi
echo $kind $(stat -L -c %a -- "$1")`;

export const shellCommand = (text: string, ...args: string[]): string[] => [
  '/bin/sh',
  '-c',
  text,
  'sh',
  ...args,
];

/** An application whose image lacks a shell or one of `programs` gets the node's BusyBox. */
export async function inspectGuestPath(
  session: Session,
  guest: GuestRow,
  path: string,
  programs: readonly string[],
): Promise<GuestPath> {
  const attempts: ParamValues[] = guest.type === 'lxc' ? [{}, { busybox: '1' }] : [{}];
  for (const options of attempts) {
    const [output, errors] = [new Message(), new Message()];
    const command = await GuestProcess.start(
      session,
      guest,
      shellCommand(script, path, programs.join(' ')),
      options,
    );
    const code = await command.wait({ stdout: output.add, stderr: errors.add });
    if (code === notFound) continue;
    const [kind, mode = ''] = String(output).split(' ');
    if (kind !== 'folder' && kind !== 'file' && kind !== 'missing')
      throw new ApiError(500, `${guestLabel(guest)} cannot run a shell: ${errors}`);
    const usual = kind === 'folder' ? 0o755 : 0o644;
    return { kind, options, mode: /^[0-7]+$/.test(mode) ? Number.parseInt(mode, 8) & 0o777 : usual };
  }
  throw new ApiError(
    500,
    `a copy needs /bin/sh, ${programs.join(', ')} in ${guestLabel(guest)}. Install what is missing, or copy over the network`,
  );
}
