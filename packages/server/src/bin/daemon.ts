/**
 * The daemon: the one place that wires all layers of a node. Started by `./ryokan up` or systemd as
 * `node dist/daemon.js --data DIR`; DATA and its settings are there by then.
 */
import { parseArgs } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { startNode } from '../daemon/start.ts';
import { createLogger } from '../host/log.ts';
import { collectAfterStart, keepMemorySettings } from '../host/process/heap-tuning.ts';
import { keepServing } from '../host/unexpected-errors.ts';

const { values } = parseArgs({ options: { data: { type: 'string', default: '/var/lib/ryokan' } } });
process.title = 'ryokan-daemon';
keepMemorySettings();

const log = createLogger('daemon');
// An exception that one user's console, one guest or one timer has caused must not take the node from everybody else.
keepServing();

const node = await startNode(values.data).catch((error: unknown) => {
  // A refusal says what to do; the stack of anything else is needed to find its cause.
  if (error instanceof RyokanError) log.fatal(`the node cannot start: ${error.message}`);
  else log.fatal({ err: error }, 'the node cannot start');
  process.exit(1);
});

collectAfterStart();

let stopping = false;
for (const signal of ['SIGTERM', 'SIGINT'] as const) {
  process.on(signal, () => {
    if (stopping) return;
    stopping = true;
    void node.stop().finally(() => process.exit(0));
  });
}
