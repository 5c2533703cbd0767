/** Entry point of a worker, which runs tasks for the daemon: `node worker.js DATA`. */

import { runWorker } from '../daemon/worker.ts';
import { unsetMallocTrimEnv } from '../host/process/heap-tuning.ts';
import { surviveLeakedFiles } from '../host/unexpected-errors.ts';

unsetMallocTrimEnv();
surviveLeakedFiles();
await runWorker(process.argv[2] ?? '');
