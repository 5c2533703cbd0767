#!/bin/sh
# The `ryokan` program. It is a shell script only because Node.js 20 cannot replace its own process.
set -eu

folder=$(dirname -- "$(readlink -f -- "$0")")
[ "${1:-}" = up ] || exec node "$folder/ryokan.js" "$@"

# `up` sets up the node and writes the data folder to descriptor 3. This process then becomes the daemon, so the
# caller's signals and exit code are the daemon's own. With --detach, `up` starts the daemon and writes nothing.
{ data=$(RYOKAN_PID=$$ node "$folder/ryokan.js" "$@" 3>&1 >&4 4>&-) || exit $?; } 4>&1
if [ -z "$data" ]; then exit 0; fi
# See packages/server/src/host/process/heap-tuning.ts.
export MALLOC_TRIM_THRESHOLD_=131072
RYOKAN_ANNOUNCE=1 exec node --max-semi-space-size=4 --expose-gc "$folder/daemon.js" --data "$data"
