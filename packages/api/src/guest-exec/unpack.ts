/** The command that unpacks a tar archive inside a guest. */

/**
 * tar removes an existing file before it writes the new one, so a full disk would lose both. The archive is therefore
 * unpacked into a staging folder, and its files are renamed into place. Existing folders, and links to them such as
 * /lib, stay as they are. Each gets a staging folder of its own, because it can be a mount point, and mv also removes
 * its target first when it crosses file systems. With -Z, the files get the SELinux labels of their final place.
 */
const script = `
flags=-x$3f attributes= label= depth=0
case $3$(tar --version 2>&1) in p*GNU*) attributes='--acls --xattrs --xattrs-include=*' ;; esac
case $3$(mv --version 2>&1) in o*GNU*) label=-Z ;; esac
update() (
  depth=$((depth + 1)); stage=.ryokan-cp-$$-$depth
  cd -- "$1" && mkdir -m 700 $stage || exit
  trap 'rm -rf $stage' EXIT; trap 'exit 1' TERM HUP PIPE
  if [ $# = 2 ]; then mv "$2" $stage/new; else mkdir $stage/new && tar $flags - $attributes -C $stage/new; fi || exit
  set --
  for path in $stage/new/* $stage/new/.[!.]* $stage/new/..?*; do
    target=./\${path##*/}
    if [ -d "$path" ] && [ ! -L "$path" ] && [ -d "$target" ]; then update "$target" "$PWD/$path" || exit
    elif [ -e "$path" ] || [ -L "$path" ]; then set -- "$@" "$path"
    fi
    if [ $# = 200 ]; then mv -f $label "$@" . || exit; set --; fi
  done
  [ $# = 0 ] || mv -f $label "$@" .
)
mkdir -p -m "$2" -- "$1" && update "$1"`;

/** The programs that the command needs besides /bin/sh. */
export const unpackPrograms = ['tar', 'mkdir', 'mv', 'rm'];

/**
 * The command reads the archive from its input, and gives the files to root unless `keepsOwners` is set. `mode` applies
 * if `folder` is new.
 */
export const unpackCommand = (folder: string, mode = 0o755, keepsOwners = false): string[] => [
  ...['/bin/sh', '-c', script, 'sh'],
  ...[folder, mode.toString(8), keepsOwners ? 'p' : 'o'],
];
