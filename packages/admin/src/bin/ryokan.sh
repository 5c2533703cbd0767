#!/bin/sh
# The `ryokan` program. It is a shell script so that each command loads only its own code, and so that the daemon
# keeps nothing of its setup in memory. scripts/build/program-script.ts fills in the command table.
set -eu

# The Debian package replaces this with the path of its own Node.js.
node=node
folder=$(readlink -f -- "$0")
folder=${folder%/*}
usages='@USAGES@'
# Without `--`, Node.js takes --env-file for itself, even after the name of the program.
case ${1:-} in
  up | serve) ;;
  '' | -* | help | @COMMANDS@) exec "$node" -- "$folder/ryokan.js" "$@" ;;
  *) RYOKAN_USAGES=$usages exec "$node" -- "$folder/cli.cjs" "$@" ;;
esac
for word; do
  case $word in -h | -help | --help) exec "$node" "$folder/ryokan.js" "$@" ;; esac
done

# These commands set up the node and write two lines to descriptor 3: the daemon's program and the data folder. This
# process then becomes the daemon, so the caller's signals and exit code are the daemon's own. With --detach, `up`
# starts the daemon and writes nothing.
{ lines=$(RYOKAN_PID=$$ "$node" "$folder/up.js" "$@" 3>&1 >&4 4>&-) || exit $?; } 4>&1
if [ -z "$lines" ]; then exit 0; fi
newline='
'
# See packages/server/src/host/process/heap-tuning.ts.
export MALLOC_TRIM_THRESHOLD_=131072
RYOKAN_ANNOUNCE=1 exec "$node" --max-semi-space-size=4 --managed-zone-memory --expose-gc "${lines%%"$newline"*}" --data "${lines#*"$newline"}"
