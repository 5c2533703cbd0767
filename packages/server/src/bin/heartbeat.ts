/**
 * Entry point of the process that writes this node's heartbeats and detects missed heartbeats of other nodes
 * (`node heartbeat.js DATA`). The guard (packages/guard/main.c) starts it and talks to it over stdin and
 * stdout, so it keeps running when the daemon is down.
 */

import { runHeartbeatProcess } from '../cluster/fencing/heartbeat-process.ts';
import { dataPaths } from '../host/paths.ts';

const [, , data = ''] = process.argv;
process.title = 'ryokan-heartbeat';
await runHeartbeatProcess(dataPaths(data));
