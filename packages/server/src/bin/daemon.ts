/**
 * Entry point of the daemon. `./ryokan up` or systemd starts it as `node dist/daemon.js --data DIR`, after DATA
 * and its settings have been created.
 */
import { parseArgs } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { startNode } from '../daemon/start.ts';
import { createLogger } from '../host/log.ts';
import { compactHeapWhenIdle, unsetMallocTrimEnv } from '../host/process/heap-tuning.ts';
import { takeReadyNotifier } from '../host/process/service-manager.ts';
import { keepServing } from '../host/unexpected-errors.ts';

const { values } = parseArgs({ options: { data: { type: 'string', default: '/var/lib/ryokan' } } });
process.title = 'ryokan-daemon';
unsetMallocTrimEnv();
const notifyReady = takeReadyNotifier();

const log = createLogger('daemon');
// An uncaught exception from a single console, guest or timer must not take down the node for all users.
keepServing();

const stopNode = await startNode(values.data).catch((error: unknown) => {
  // A RyokanError message tells the user what to do. Other errors need a stack trace to be diagnosed.
  if (error instanceof RyokanError) log.fatal(`the node cannot start: ${error.message}`);
  else log.fatal({ err: error }, 'the node cannot start');
  process.exit(1);
});

compactHeapWhenIdle();

let stopping = false;
for (const signal of ['SIGTERM', 'SIGINT'] as const) {
  process.on(signal, () => {
    if (stopping) return;
    stopping = true;
    void stopNode().finally(() => process.exit(0));
  });
}

await notifyReady().catch((error: unknown) => log.error({ err: error }, 'could not notify systemd'));
