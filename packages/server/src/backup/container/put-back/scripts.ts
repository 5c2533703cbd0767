/**
 * The shell scripts that put restored files into place. They run inside the container, with GNU tools or BusyBox. They
 * use the `PWD` that `cd -P` sets, because a command substitution would drop a newline at the end of a name.
 */

/**
 * Arguments: the parent directory, the name in it, and the name of the work folder. Creates the work folder, and prints
 * the kind of tar and the folder's path. For a directory, which may be a mount point, the folder is inside it, so that
 * files are renamed instead of copied. A link in the path is refused, because a user of the container may have set it.
 */
export const prepareScript = `set -e
mkdir -p -- "$1"
cd -P -- "$1"
[ "$PWD" = "$1" ] || { echo "$1 is now a link to $PWD" >&2; exit 1; }
if [ -d "./$2" ] && [ ! -L "./$2" ]; then cd -P "./$2"; fi
mkdir -m 700 "$3" "$3/new" "$3/old"
case $(tar --version 2>&1) in *GNU*) echo gnu ;; *) echo other ;; esac
printf %s "$PWD"`;

/**
 * Arguments: the parent directory, the name in it, and the work folder. Moves each entry from `new` into place, and what
 * it replaces to `old`. A regular file is replaced atomically. Directories that exist are merged, and keep their mode.
 */
export const placeScript = `set -e
new=$3/new old=$3/old
cd -P -- "$1"
[ "$PWD" = "$1" ]
put() {
  if [ -d "$new/$1" ] && [ ! -L "$new/$1" ] && [ -d "$1" ] && [ ! -L "$1" ]; then
    mkdir "$old/$1"
    for entry in "$new/$1"/* "$new/$1"/.[!.]* "$new/$1"/..?*; do
      if [ -e "$entry" ] || [ -L "$entry" ]; then put "$1/\${entry##*/}"; fi
    done
    rmdir "$old/$1" 2>/dev/null || :
    return
  fi
  if [ -L "$1" ] && [ -L "$new/$1" ] && [ "$(readlink "$1")" = "$(readlink "$new/$1")" ]; then return; fi
  if [ -f "$1" ] && [ ! -L "$1" ] && [ ! -d "$new/$1" ]; then
    ln "$1" "$old/$1" 2>/dev/null || cp -p "$1" "$old/$1"
  elif [ -e "$1" ] || [ -L "$1" ]; then
    case $old in "\${PWD%/}/\${1#./}"/*) echo "$1 is now a directory" >&2; exit 1 ;; esac
    mv "$1" "$old/$1"
  fi
  mv -f "$new/$1" "$1"
}
put "./$2"`;

/** Argument: the work folder. Removes the unpacked copy, and prints `kept` if the folder holds replaced files. */
export const cleanUpScript = `rm -rf -- "$1/new"
rmdir -- "$1/old" 2>/dev/null && rmdir -- "$1" || echo kept`;
