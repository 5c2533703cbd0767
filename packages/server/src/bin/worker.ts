/** Entry point of a worker, which runs tasks for the daemon: `node worker.js DATA`. */

import { runWorker } from '../daemon/worker.ts';
import { unsetMallocTrimEnv } from '../host/process/heap-tuning.ts';

unsetMallocTrimEnv();
await runWorker(process.argv[2] ?? '');
