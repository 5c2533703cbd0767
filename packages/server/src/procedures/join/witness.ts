/** Joins a witness to a cluster and runs it. A witness only adds a vote, so it needs no service but etcd. */
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { RyokanError } from '@ryokan/api/errors.ts';
import { JoinClient } from '../../cluster/join-client.ts';
import { Membership } from '../../cluster/membership.ts';
import { clusterTls } from '../../cluster/pki/cluster-certificates.ts';
import { openConfigStore } from '../../config-store/config-store.ts';
import { every } from '../../host/every.ts';
import { createLogger } from '../../host/log.ts';
import { type NodeSettings, nodeAddress, readSettings } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';
import { startLogRotation } from '../../host/process/log-rotation.ts';
import { claimPidFile, releasePidFile } from '../../host/process/pidfile.ts';
import { type Check, checkCluster, checkDisk, checkVotes } from './preflight.ts';

export interface WitnessTarget {
  readonly hostname: string;
  readonly fingerprint: string | undefined;
}

interface WitnessParts {
  readonly membership: Membership;
  readonly paths: DataPaths;
  readonly settings: NodeSettings;
}

export const witnessPidFile = (paths: DataPaths): string => join(paths.run, 'witness.pid');

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function joinCluster(
  { membership, paths, settings }: WitnessParts,
  target: WitnessTarget,
): Promise<void> {
  const token = (await text(process.stdin)).trim();
  const client = await JoinClient.open({ ...target, token });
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

/**
 * If `target` is given, joins that node's cluster with the token from stdin and then exits the process.
 * Otherwise starts the witness, which runs until it receives a signal or the cluster removes it.
 */
export async function runWitness(paths: DataPaths, target: WitnessTarget | undefined): Promise<void> {
  const settings = readSettings(paths);
  const log = createLogger('witness');
  const pidFile = witnessPidFile(paths);
  const holder = claimPidFile(pidFile);
  if (holder) throw new RyokanError('state', `a witness runs on ${paths.root} already (pid ${holder.pid})`);
  const store = openConfigStore(paths.configDb, { follows: true, tls: () => clusterTls(paths) });
  const membership = new Membership({ store, paths, settings, log });
  if (target !== undefined) {
    await joinCluster({ membership, paths, settings }, target).catch(async (error: unknown) => {
      await membership.discardClusterState();
      throw error;
    });
    releasePidFile(pidFile);
    process.exit(0);
  }
  if (!store.isClustered)
    throw new RyokanError('state', "this witness belongs to no cluster yet: 'ryokan witness ADDRESS'");
  if (membership.removed !== undefined)
    throw new RyokanError(
      'state',
      `the cluster has removed this witness. Delete ${paths.root}, then 'ryokan witness ADDRESS' joins one again`,
    );
  membership.open();
  startLogRotation(paths, log);
  const stop = () => {
    membership.close();
    void store.close().finally(() => {
      releasePidFile(pidFile);
      process.exit(0);
    });
  };
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, stop);
  const stopIfRemoved = () => {
    if (membership.removed !== undefined) {
      log.warn('the cluster has removed this witness');
      stop();
    }
  };
  // This timer also keeps the process alive. The membership timers alone would let the process exit.
  every('the membership of the witness', 5000, stopIfRemoved, { ref: true });
}
