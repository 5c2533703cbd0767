/**
 * Program: the watchdog of one node of the lab, `node lab-watchdog.js FOLDER NODE`. The node's guard speaks to a socket instead of a
 * device (packages/guard/watchdog.c). When it falls silent, the node loses its power, as a real machine is reset; it stays off
 * until `lab start`. This process runs outside of the node, so that nothing that halts the node halts it.
 */
import { rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { LabNode, watchdogOf } from './lab-cluster.ts';
import { Machine } from './lab-machine.ts';

const [, , folder = '', name = ''] = process.argv;
// Not by way of the cluster, which knows only nodes that have started once.
const node = new LabNode(name, folder, new Machine('switch', folder));

/** Milliseconds; 0 while it does not run. */
let timeout = 0;
let fed = 0;
let isOver = false;

async function reset(): Promise<void> {
  if (isOver) return;
  isOver = true;
  await node.cutPower();
  process.exit(0);
}

/** Closing the connection does not stop it, as with a device. */
function hear(socket: Socket): void {
  let isFirst = true;
  socket.on('error', () => {});
  socket.on('data', (bytes) => {
    for (const byte of bytes) {
      if (isFirst) timeout = byte * 1000;
      else if (byte === 'V'.charCodeAt(0)) timeout = 0;
      else if (byte === 'R'.charCodeAt(0)) void reset();
      isFirst = false;
      fed = performance.now();
    }
  });
}

const path = watchdogOf(folder, name);
rmSync(path, { force: true });
createServer(hear).listen(path, () => process.send?.('ready', () => process.disconnect()));

setInterval(() => {
  if (timeout > 0 && performance.now() - fed > timeout) void reset();
  else if (!isOver && !node.isOn) process.exit(0);
}, 100);
