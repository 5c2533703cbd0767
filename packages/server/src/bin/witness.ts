/**
 * Entry point of a witness, a machine that only adds a vote to a cluster. The witness runs and maintains etcd
 * in the same way as a node. `./ryokan witness` starts this program as `node dist/witness.js --data DIR`. The
 * first run uses `--join`, which reads the join token from stdin, joins the cluster and exits.
 */
import { parseArgs } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { dataPaths } from '../host/paths.ts';
import { releasePidFile } from '../host/process/pidfile.ts';
import { runWitness, witnessPidFile } from '../procedures/join/witness.ts';

const { values } = parseArgs({
  options: {
    data: { type: 'string', default: '' },
    join: { type: 'string' },
    fingerprint: { type: 'string' },
  },
});
process.title = 'ryokan-witness';

const paths = dataPaths(values.data);
const target =
  values.join === undefined ? undefined : { hostname: values.join, fingerprint: values.fingerprint };

runWitness(paths, target).catch((error: unknown) => {
  process.stderr.write(`ryokan: ${error instanceof RyokanError ? error.message : (error as Error).stack}\n`);
  releasePidFile(witnessPidFile(paths));
  process.exit(1);
});
