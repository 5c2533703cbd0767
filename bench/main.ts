/**
 * Entry point of `./ryokan bench`, and of the processes that it starts. Each benchmark compares Ryokan with the raw
 * tool in the same run, or with the commit of `--against`. See docs/contributing.md.
 */
import { writeFileSync } from 'node:fs';
import { Problem, runMain } from '@ryokan/admin/terminal.ts';
import { cleanUpAfterInterruption } from '../test/support/node/interruption.ts';
import { backup, backupSideBySide } from './backup/backup.ts';
import { differentialRestore } from './backup/differential.ts';
import { fileRestore } from './backup/file-restore.ts';
import { collectorRole, garbageCollection } from './backup/garbage-collection.ts';
import { manyBackups } from './backup/many-backups.ts';
import { manyFiles } from './backup/many-files.ts';
import { backupRestart } from './backup/restart.ts';
import { vmRestore } from './backup/restore.ts';
import { s3 } from './backup/s3.ts';
import { s3Prune, s3PruneSideBySide } from './backup/s3-prune.ts';
import { backupScale } from './backup/scale.ts';
import { standby } from './backup/standby.ts';
import { classCreation } from './class.ts';
import { clone } from './clone.ts';
import { cluster } from './cluster.ts';
import { commands } from './commands.ts';
import { failover } from './failover.ts';
import { fastifyRole } from './fastify-server.ts';
import { firstPaint, firstPaintSideBySide } from './first-paint.ts';
import { http } from './http.ts';
import { idle, idleSideBySide } from './idle.ts';
import { guestImport } from './import.ts';
import { anotherApplication } from './launch/another-application.ts';
import { application } from './launch/application.ts';
import { demo } from './launch/demo.ts';
import { exec } from './launch/exec.ts';
import { launch } from './launch/launch.ts';
import { manyGuests } from './launch/many-guests.ts';
import { serviceChecks } from './launch/service-checks.ts';
import { stack } from './launch/stack.ts';
import { childFlag, type Role, serveRole } from './lib/children.ts';
import { guestsRole } from './lib/cluster-guests.ts';
import type { Bench } from './lib/figure.ts';
import { describeMachine } from './lib/machine.ts';
import { buildCheckouts, type SideBySide } from './lib/side-by-side.ts';
import { loadRole } from './load.ts';
import { lxc, lxcSideBySide } from './lxc.ts';
import { migration } from './migration.ts';
import { network } from './network/bridge.ts';
import { sdn } from './network/sdn.ts';
import { measure } from './run/measure.ts';
import { parseRequest } from './run/request.ts';
import { describeFlag, measureFlag, runAll } from './run/run-all.ts';
import { scale } from './scale.ts';
import { startUp, startUpSideBySide } from './start-up.ts';
import { storage } from './storage.ts';
import { peersRole } from './sweep/peers.ts';
import { sweep, sweepCluster } from './sweep/sweep.ts';
import { sweepWeb } from './sweep/web.ts';
import { containerReplication } from './transfer/container-replication.ts';
import { importDowntime } from './transfer/import-downtime.ts';
import { offlineTransfer, transfer } from './transfer/transfer.ts';
import { upload } from './transfer/upload.ts';
import { vmStart, vmStartSideBySide } from './vm-start.ts';

const benches: Readonly<Record<string, Bench>> = {
  'vm-start': vmStart,
  lxc,
  clone,
  launch,
  application,
  'another-application': anotherApplication,
  'many-guests': manyGuests,
  stack,
  demo,
  exec,
  class: classCreation,
  'service-checks': serviceChecks,
  migration,
  transfer,
  'offline-transfer': offlineTransfer,
  'container-replication': containerReplication,
  upload,
  import: guestImport,
  'import-downtime': importDowntime,
  backup,
  restore: vmRestore,
  'backup-restart': backupRestart,
  'differential-restore': differentialRestore,
  standby,
  'backup-scale': backupScale,
  'garbage-collection': garbageCollection,
  'many-backups': manyBackups,
  'many-files': manyFiles,
  'file-restore': fileRestore,
  s3,
  's3-prune': s3Prune,
  network,
  sdn,
  storage,
  http,
  commands,
  idle,
  'start-up': startUp,
  'first-paint': firstPaint,
  cluster,
  failover,
  scale,
  sweep,
  'sweep-cluster': sweepCluster,
  'sweep-web': sweepWeb,
};

/** The benchmarks that support `--against`. */
const sideBySideBenches: Readonly<Record<string, SideBySide>> = {
  'start-up': startUpSideBySide,
  'vm-start': vmStartSideBySide,
  idle: idleSideBySide,
  lxc: lxcSideBySide,
  backup: backupSideBySide,
  'first-paint': firstPaintSideBySide,
  's3-prune': s3PruneSideBySide,
};

/** Roles for helper processes. See lib/children.ts. */
const roles: Readonly<Record<string, () => Role>> = {
  fastify: fastifyRole,
  load: loadRole,
  guests: guestsRole,
  peers: peersRole,
  collector: collectorRole,
};

/** Returns the benchmark `name`. `against` is a commit or empty. */
const benchOf =
  (name: string, against: string): Bench =>
  async (context) => {
    if (!against) return (await benches[name]?.(context)) ?? [];
    context.note(`preparing the build of ${against}`);
    return (await sideBySideBenches[name]?.(context, await buildCheckouts(against))) ?? [];
  };

/** Ends a job of run/platform.ts. A failed benchmark may have left connections open that would keep it running. */
function endJob(result: object, code = 0): never {
  writeFileSync(process.argv.at(-1) ?? '', JSON.stringify(result));
  process.exit(code);
}

const [flag, name = '', against = ''] = process.argv.slice(2);
if (flag === childFlag) serveRole((roles[name] ?? unknownRole(name))());
else if (flag === describeFlag) endJob(await describeMachine());
else if (flag === measureFlag) {
  let cleanup: Promise<never> | undefined;
  process.on('SIGTERM', () => {
    cleanup ??= cleanUpAfterInterruption().then(() => process.exit(1));
  });
  const outcome = await measure(name, benchOf(name, against));
  // The benchmark fails when its node is stopped, and must not end the process before the cleanup has finished.
  await cleanup;
  endJob(outcome, outcome.problem?.isFailure ? 1 : 0);
} else
  runMain(async (args) => {
    const request = parseRequest(args, {
      alone: Object.keys(benches),
      sideBySide: Object.keys(sideBySideBenches),
    });
    if (process.getuid?.() !== 0) throw new Problem("'bench' needs root: sudo ./ryokan bench");
    return runAll(request);
  });

function unknownRole(name: string): never {
  throw new Error(`there is no role '${name}'`);
}
