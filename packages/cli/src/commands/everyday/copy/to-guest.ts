/** Copies a file or folder of this node into a guest. New files belong to root. */
import { readdirSync, statSync } from 'node:fs';
import { basename, posix } from 'node:path';
import { unpackCommand, unpackPrograms } from '@ryokan/api/guest-exec/unpack.ts';
import { ApiError, LocalError } from '../../../errors.ts';
import type { Session } from '../../../session.ts';
import { type GuestRow, guestLabel } from '../find-guest.ts';
import { inspectGuestPath, shellCommand } from './guest-path.ts';
import { transfer } from './transfer.ts';

/**
 * An existing file is overwritten only once all data has arrived and a copy of the old content exists, from which a
 * failed write is reverted. It is not renamed over, so it keeps its owner, mode and links, and can be a mount point.
 * stat is preferred for the size, because the wc of BusyBox reads the whole file.
 */
const writeScript = `
umask 077; trap 'exit 1' TERM
size() { stat -L -c %s "$1" 2>/dev/null || wc -c <"$1"; }
receive() { cat >"$1" && { [ "$(size "$1")" -ge "$2" ] || { echo 'data is missing' >&2; false; }; }; }
if [ ! -e "$1" ]; then
  trap '[ -L "$1" ] || rm -f "$1"' EXIT
  receive "$1" "$3" || exit
  trap - EXIT; chmod "$2" "$1"; exit
fi
if [ ! -f "$1" ]; then cat >"$1"; exit; fi
new=$1.ryokan-$$ old=$1.ryokan-old-$$; trap 'rm -f "$new" "$old"' EXIT; set -C
if : >"$old" && receive "$new" "$3" && cat "$1" >>"$old"; then
  trap '' TERM HUP PIPE
  cat "$new" >|"$1" && exit
  rm -f "$new"
  if ! cmp -s "$old" "$1" && ! cat "$old" >|"$1"; then
    trap - EXIT; echo "the previous content of $1 is in $old" >&2; exit 1
  fi
fi
echo "$1 was left unchanged" >&2; exit 1`;

const writePrograms = ['cat', 'chmod', 'rm', 'wc'];

/** `target` is an absolute path. As with cp, the copy goes into it if it is a folder. */
export async function copyToGuest(
  session: Session,
  guest: GuestRow,
  source: string,
  target: string,
): Promise<void> {
  const stats = statSync(source);
  const [isFolder, mode] = [stats.isDirectory(), stats.mode & 0o777];
  if (!isFolder && !stats.isFile())
    throw new LocalError(`'${source}' is not a regular file. Pipe its data into 'ryokan exec' instead`);
  const { kind, options } = await inspectGuestPath(
    session,
    guest,
    target,
    isFolder ? unpackPrograms : writePrograms,
  );
  if (isFolder ? kind === 'file' : kind !== 'folder' && target.endsWith('/'))
    throw new ApiError(500, `'${target}' is not a folder in ${guestLabel(guest)}`);
  const name = basename(source) === '..' ? '.' : basename(source);
  const path = kind === 'folder' ? `${target.replace(/(?<!\/)\/+$/, '')}${posix.sep}${name}` : target;
  const common = { session, guest, options, direction: 'to-guest' } as const;
  if (!isFolder) {
    // Files such as those in /sys report more bytes than they have.
    const size = stats.blocks === 0 ? 0 : stats.size;
    const remote = shellCommand(writeScript, path, mode.toString(8), String(size));
    return transfer({ ...common, remote, local: ['cat', '--', source === '-' ? './-' : source] });
  }
  // The folder itself is not in the archive, so that one which exists in the guest keeps its owner and mode.
  const names = readdirSync(source, { encoding: 'buffer' });
  await transfer({
    ...common,
    remote: unpackCommand(path, mode),
    local: [
      'tar',
      '--create',
      '--owner=+0',
      '--group=+0',
      '--numeric-owner',
      `--directory=${source}`,
      '--null',
      '--files-from=-',
    ],
    localInput: Buffer.concat(names.flatMap((entry) => [entry, Buffer.of(0)])),
  });
}
