/** Bash functions for the scripts that compare and move the files of a project. Paths begin with `./`. */
import { stackFolder } from '@ryokan/api/schema/images/stack.ts';
import { forTransfers, runScript, type Stack } from '../../guests/stack/commands.ts';
import { listContainerIds, stateFolder } from '../../guests/stack/layout.ts';
import { printable } from '../../util/text/printable.ts';

/** Has the checksum of each file as the user last sent it. */
export const sumsFile = `${stateFolder}/sums`;

/**
 * `isDefinition` is true for the files that Compose reads by default. `mountOf` sets `mount` to the outermost path
 * around a file that a container can write to. A `whiteout` hides a file in the overlay, and a commit removes that file.
 */
const functions = `export LC_ALL=C; shopt -s nullglob lastpipe
declare -A sent
readSums() { while IFS= read -rd '' line; do sent[\${line:66}]=\${line:0:64}; done <"$1"; }
[ ! -f ${sumsFile} ] || readSums ${sumsFile}
printSums() { find . -type f -print0 | xargs -0r sha256sum -z; }
isDefinition() { [[ $1 =~ ^\\./(\\.env|(docker-)?compose(\\.override)?\\.ya?ml)$ ]]; }
inspectContainers() { ${listContainerIds} | xargs -r docker inspect -f "$1"; }
readMounts() {
  { inspectContainers '{{range .Mounts}}{{if .RW}}{{println .Source}}{{end}}{{end}}'
    docker volume ls -q | xargs -r docker volume inspect -f '{{with .Options}}{{index . "device"}}{{end}}'
  } | sed -n '/^\\//p' | xargs -r -d '\\n' realpath -m |
    sed -nE 's,^${stackFolder}(/|$),.\\1,p' | sort -u | mapfile -t mounts
}
mountOf() {
  for mount in "\${mounts[@]}"; do [[ $mount == "\${2:-}" || $1/ != "$mount"/* ]] || return 0; done
  return 1
}
whiteout() { mkdir -p "\${1%/*}"; [ -e "$1" ] || mknod "$1" c 0 0; }
`;

export const runFileScript = (stack: Stack, script: string, args: readonly string[] = []): Promise<string> =>
  runScript(stack, 'exec bash -o pipefail -ec "$@"', [functions + script, 'stack', ...args], forTransfers);

export const maxListedPaths = 200;

/** Reads a list of paths with a NUL after each, for a message. */
export const pathsOf = (output: string): string[] =>
  output.split('\0', maxListedPaths).flatMap((path) => (path ? printable(path.slice(2)) : []));

/**
 * Takes those files out of the staged folder `$1` that would replace something that the user has not sent, and prints
 * them. The files of a database are consistent only with each other, so the whole mounted folder is left out.
 */
export const leaveOutConflicts = `cd "$1"; touch "$1.kept"
isReplaceable() {
  local present=${stackFolder}/$1
  if [ -d "$1" ] && [ ! -L "$1" ] && [ -d "$present" ]; then return 0
  elif [ -L "$present" ]; then [ -L "$1" ]
  elif [ -d "$present" ]; then [ -z "$(ls -A "$present")" ]
  elif [ -f "$present" ]; then cmp -s "$1" "$present" || [ "$(sha256sum <"$present")" = "\${sent[$1]}  -" ]
  else [[ ! $1 =~ -(wal|shm|journal)$ || ! -f \${present%-*} ]]; fi
}
conflicts=()
find . -mindepth 1 ! -type c -print0 | while IFS= read -rd '' file; do
  isDefinition "$file" || isReplaceable "$file" || conflicts+=("$file")
done
[ \${#conflicts[@]} = 0 ] || readMounts
for file in "\${conflicts[@]}"; do
  [[ ! $file =~ -(wal|shm|journal)$ ]] || file=\${file%-*}
  ! mountOf "$file" . || file=$mount
  rm -rf "$file" "$file"-{wal,shm,journal}; printf '%s\\0' "$file" >>"$1.kept"
done
sort -zu "$1.kept"
`;
