/**
 * Helper program that simulates the watchdog of a lab node, started as `node lab-watchdog.js FOLDER NODE`.
 * The node's guard writes to a socket instead of a device (packages/guard/watchdog.c). If the keepalives
 * stop, the node is powered off to simulate a reset, and it stays off until `lab start`. This process runs
 * outside the node, so that it keeps running when the node hangs.
 */
import { rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { isAlive } from '@ryokan/server/host/process/procfs.ts';
import { LabNode, watchdogOf } from '../lab/lab-cluster.ts';
import { Machine } from '../lab/lab-machine.ts';

const [, , folder = '', name = ''] = process.argv;
// Do not use `LabCluster` here, because it only knows about nodes that have been started at least once.
const node = new LabNode(name, folder);

/** A node that is switched on again has a new init process and a new watchdog, perhaps before this one notices. */
const init = new Machine(name, folder).process;

/** Timeout in ms, or 0 while the watchdog is disarmed. */
let timeout = 0;
let lastKeepalive = 0;
let isResetting = false;

function exitIfPoweredOff(): void {
  if (!isResetting && !(init && isAlive(init.pid, init.startTime))) process.exit(0);
}

async function reset(): Promise<void> {
  exitIfPoweredOff();
  if (isResetting) return;
  isResetting = true;
  await node.cutPower();
  process.exit(0);
}

/** As with a real watchdog device, closing the connection does not disarm it. */
function handleConnection(socket: Socket): void {
  let isFirst = true;
  socket.on('error', () => {});
  socket.on('data', (bytes: Buffer) => {
    for (const byte of bytes) {
      if (isFirst) timeout = byte * 1000;
      else if (byte === 'V'.charCodeAt(0)) timeout = 0;
      else if (byte === 'R'.charCodeAt(0)) void reset();
      isFirst = false;
      lastKeepalive = performance.now();
    }
  });
}

const path = watchdogOf(folder, name);
rmSync(path, { force: true });
createServer(handleConnection).listen(path, () => process.send?.('ready', () => process.disconnect?.()));

setInterval(() => {
  if (timeout > 0 && performance.now() - lastKeepalive > timeout) void reset();
  else exitIfPoweredOff();
}, 100);
