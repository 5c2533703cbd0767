#!/bin/sh
# The `ryokan` program. It is a shell script only because Node.js 20 cannot replace its own process.
set -eu

# The Debian package replaces this with the path of Debian's Node.js.
node=node
folder=$(dirname -- "$(readlink -f -- "$0")")
case ${1:-} in
  up | serve) ;;
  *) exec "$node" "$folder/ryokan.js" "$@" ;;
esac

# These commands set up the node and write two lines to descriptor 3: the daemon's program and the data folder. This
# process then becomes the daemon, so the caller's signals and exit code are the daemon's own. With --detach, `up`
# starts the daemon and writes nothing.
{ lines=$(RYOKAN_PID=$$ "$node" "$folder/ryokan.js" "$@" 3>&1 >&4 4>&-) || exit $?; } 4>&1
if [ -z "$lines" ]; then exit 0; fi
newline='
'
# See packages/server/src/host/process/heap-tuning.ts.
export MALLOC_TRIM_THRESHOLD_=131072
RYOKAN_ANNOUNCE=1 exec "$node" --max-semi-space-size=4 --expose-gc "${lines%%"$newline"*}" --data "${lines#*"$newline"}"
