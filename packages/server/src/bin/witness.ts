/**
 * A witness is a machine that only adds a vote to a cluster. It runs etcd and maintains it in the same way as
 * the nodes do. `./ryokan witness` starts it as `node dist/witness.js --data DIR`. It is first run once with
 * `--join`, which reads the join token from stdin, joins the cluster and exits.
 */
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { JoinClient } from '../cluster/join-client.ts';
import { Membership } from '../cluster/membership.ts';
import { clusterTls } from '../cluster/pki/cluster-certificates.ts';
import { openConfigStore } from '../config-store/config-store.ts';
import { createLogger } from '../host/log.ts';
import { nodeAddress, readSettings } from '../host/node-settings.ts';
import { dataPaths } from '../host/paths.ts';
import { claimPidFile, releasePidFile } from '../host/process/pidfile.ts';
import { type Check, checkCluster, checkDisk, checkVotes } from '../node/join/preflight.ts';

const { values } = parseArgs({
  options: {
    data: { type: 'string', default: '' },
    join: { type: 'string' },
    fingerprint: { type: 'string' },
  },
});
process.title = 'ryokan-witness';

const paths = dataPaths(values.data);
const settings = readSettings(paths);
const log = createLogger('witness');
const pidFile = join(paths.run, 'witness.pid');

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function joinCluster(membership: Membership, hostname: string): Promise<void> {
  const token = (await text(process.stdin)).trim();
  const client = await JoinClient.open({ hostname, fingerprint: values.fingerprint, token });
  const self = { address: nodeAddress(settings), port: 0, fingerprint: '' };
  const results: Check[] = [];
  const report = (result: Check) => {
    results.push(result);
    print(`${result.state === 'ok' ? '' : `${result.state}: `}${result.text}`);
  };
  const { members } = await checkCluster(
    client,
    { name: settings.node, addresses: [self.address], port: 0 },
    report,
  );
  report(await checkDisk(paths.root));
  report(checkVotes(members, settings.node, true));
  if (results.some(({ state }) => state === 'error'))
    throw new RyokanError('state', 'nothing was changed; correct the errors above and try again');
  const admission = await membership.apply(self, (applicant) => client.admit(applicant), true);
  await membership.enter(admission.endpoints, async () => {});
  print(`'${settings.node}' is a witness of the cluster '${admission.cluster}'`);
}

async function main(): Promise<void> {
  const holder = claimPidFile(pidFile);
  if (holder) throw new RyokanError('state', `a witness runs on ${paths.root} already (pid ${holder.pid})`);
  const store = openConfigStore(paths.configDb, { follows: true, tls: () => clusterTls(paths) });
  const membership = new Membership({ store, paths, settings, log });
  if (values.join !== undefined) {
    await joinCluster(membership, values.join).catch(async (error: unknown) => {
      await membership.discardClusterState();
      throw error;
    });
    releasePidFile(pidFile);
    process.exit(0);
  }
  if (!store.isClustered)
    throw new RyokanError('state', "this witness belongs to no cluster yet: './ryokan witness ADDRESS'");
  if (membership.removed !== undefined)
    throw new RyokanError(
      'state',
      `the cluster has removed this witness. Delete ${paths.root}, then './ryokan witness ADDRESS' joins one again`,
    );
  membership.open();
  const stop = () => {
    membership.close();
    void store.close().finally(() => {
      releasePidFile(pidFile);
      process.exit(0);
    });
  };
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, stop);
  // This interval also keeps the process alive, which the membership timers do not.
  setInterval(() => {
    if (membership.removed !== undefined) {
      log.warn('the cluster has removed this witness');
      stop();
    }
  }, 5000);
}

main().catch((error: unknown) => {
  process.stderr.write(`ryokan: ${error instanceof RyokanError ? error.message : (error as Error).stack}\n`);
  releasePidFile(pidFile);
  process.exit(1);
});
