/** Entry point of a worker, which runs tasks for the daemon: `node worker.js DATA`. */

import { runWorker } from '../daemon/worker.ts';
import { unsetMallocTrimEnv } from '../host/process/heap-tuning.ts';
import { surviveLeakedFiles } from '../host/unexpected-errors.ts';

unsetMallocTrimEnv();
// Hook scripts and sandboxed programs must not use the code cache of the workers.
delete process.env.NODE_COMPILE_CACHE;
surviveLeakedFiles();
await runWorker(process.argv[2] ?? '');
