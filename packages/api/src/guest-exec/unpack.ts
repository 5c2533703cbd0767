/** The command that unpacks a tar archive inside a guest. */

/** GNU tar would replace a link such as /lib with a directory, and change the mode of existing directories. */
const script = `
case $(tar --version 2>&1) in *GNU*) keep='--keep-directory-symlink --no-overwrite-dir' ;; *) keep= ;; esac
if [ "$3" = p ] && [ -n "$keep" ]; then keep="$keep --acls --xattrs --xattrs-include=*"; fi
mkdir -p -m "$2" -- "$1" && cd -- "$1" && exec tar -x"$3"f - $keep`;

/**
 * The command reads the archive from its input, and gives the files to root unless `keepsOwners` is set. `mode` applies
 * if `folder` is new.
 */
export const unpackCommand = (folder: string, mode = 0o755, keepsOwners = false): string[] => [
  ...['/bin/sh', '-c', script, 'sh'],
  ...[folder, mode.toString(8), keepsOwners ? 'p' : 'o'],
];
