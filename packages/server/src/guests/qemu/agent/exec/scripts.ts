/**
 * The shell scripts that stream a command's input and output in a VM, where the agent alone returns output only at the
 * end. They work with BusyBox too. The first argument is always a folder that holds:
 *
 * - `stdout.N`, `stderr.N`: the output, in segments of up to 2 MiB. The node empties a segment once it has read it, and
 *   the command waits while three are unread.
 * - `in`: a FIFO that receives the input. Opening the FIFO `end` closes it.
 */
import { commandKillDelaySeconds } from '../../../exec/command.ts';

/** Prints the new folder. /run is in memory, so commands also work when the disk is full. */
export const prepareScript = `
d=$(mktemp -d /run/ryokan-exec.XXXXXX || mktemp -d) && mkfifo "$d/in" "$d/end" && printf %s "$d"`;

/** The other arguments are the command. */
export const runScript = `
d=$1; shift
umask 022; export HOME="\${HOME:-$(echo ~root)}"; cd /
spool() {
  n=0
  while dd bs=65536 count=32 of="$d/$1.$n" && [ -s "$d/$1.$n" ]; do
    n=$((n + 1)) waits=0
    while [ -s "$d/$1.$((n - 3))" ]; do
      waits=$((waits + 1))
      [ $waits -lt 200 ] && sleep 0.05 || sleep 1
    done
    rm -f "$d/$1.$((n - 3))"
  done
}
exec 4<>"$d/in" 5<"$d/in" 6>"$d/in" 4>&-
cat "$d/end" >&6 5<&- &
exec 6>&-
{
  { { cat <&5 3>&- & } | (exec "$@") 2>&1 >&3 3>&- 5<&-; echo $? >"$d/code"; } | spool stderr
} 3>&1 | spool stdout
read -r code <"$d/code" && exit "$code"`;

export const inputScript = 'cat >"$1/in"';
export const endInputScript = ': >"$1/end"';

/** Opening the FIFOs wakes the scripts that still wait for them. */
export const cleanUpScript = 'exec 3<>"$1/in" 4<>"$1/end"; rm -rf "$1"';

/** Takes a PID instead of the folder, and ends that process and its descendants. */
export const killScript = `
tree() { echo "$1"; for child in $(cat /proc/"$1"/task/*/children); do tree "$child"; done; }
pids=$(tree "$1")
kill $pids; sleep ${commandKillDelaySeconds}; kill -KILL $pids`;
