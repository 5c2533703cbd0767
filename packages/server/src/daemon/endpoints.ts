/**
 * Opens the daemon's sockets, starts the gateway, and writes the ready file that signals that clients can
 * connect.
 */

import type { ChildProcess } from 'node:child_process';
import { chmodSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { hasInitialPassword } from '../access/auth/initial-password.ts';
import { loadTicketKeys } from '../access/auth/keys.ts';
import { accessRecord } from '../api/access-record.ts';
import { AuditTrail } from '../api/audit-trail.ts';
import type { DaemonServices } from '../api/daemon-services.ts';
import { Dispatcher } from '../api/dispatcher.ts';
import { Forwarder } from '../api/forward.ts';
import { haRedirection } from '../api/ha-redirect.ts';
import { spiceTunnel } from '../api/handlers/qemu/spice.ts';
import { IdempotentCalls } from '../api/idempotency.ts';
import { withNotes } from '../api/policy/notes.ts';
import { serveGateway, serveLocal } from '../api/servers.ts';
import { isRecoveryKeyClaimed, recoveryKeyHint } from '../backup/keep/node-config/recovery-key.ts';
import { cephDelegate } from '../ceph/config/delegate.ts';
import { readMembers } from '../cluster/members-document.ts';
import { datacenterOption, datacenterOptionsPath } from '../config-store/documents/datacenter-options.ts';
import { alertsHint } from '../notifications/alerts/hint.ts';
import { alertStatus } from '../notifications/alerts/status.ts';
import type { Daemon } from './assemble.ts';
import { type BackgroundService, fromStarter, type Stop } from './background-service.ts';
import { installGatewayFiles, installGatewayProgram } from './gateway-files.ts';
import { gatewayUrl, spawnGateway, startGateway } from './gateway-process.ts';
import { hasPeerTask } from './peer-tasks.ts';
import { sweepSpool } from './recovery.ts';

export function createDispatcher({ core, services, certificate, forwardingTokens }: Daemon): Dispatcher {
  const { store, settings, peers } = services;
  const self = { store, node: settings.node, isOnline: (node: string) => peers.isOnline(node) };
  const forwarder = new Forwarder({
    membership: services.membership,
    forwardingTokens,
    node: self.node,
    identity: certificate,
    isOnline: self.isOnline,
    delegateOf: ({ path }) => cephDelegate(self, path),
  });
  const { secret } = loadTicketKeys(services.paths);
  return new Dispatcher(core.table, services, {
    tunnel: spiceTunnel(services),
    audit: new AuditTrail((event) => services.audit.add(event), secret),
    onResponse: (head, trail, reply) => services.accessLog.add(accessRecord(head, trail, reply, secret)),
    idempotentCalls: new IdempotentCalls(core.db.idempotency),
    forwardingTokens,
    forwarder,
    redirect: (method, params) => haRedirection(services, method, params),
    withNotes: (...args) => withNotes(services, ...args),
  });
}

/** Listens on the sockets for the CLI, the gateway and console connections. */
export function socketServices(
  { paths, consoles }: DaemonServices,
  dispatcher: Dispatcher,
): BackgroundService[] {
  return [
    fromStarter('CLI socket', async () => (await serveLocal(paths, dispatcher)).close),
    fromStarter('gateway socket', async () => (await serveGateway(paths.gatewaySocket, dispatcher)).close),
    {
      name: 'console socket',
      start: () => consoles.listen(paths.relaySocket),
      stop: () => consoles.close(),
    },
  ];
}

/** The gateway starts in two steps, so that it can load its code while the daemon starts the services in between. */
export function gatewayServices(daemon: Daemon): Record<'preload' | 'listen', BackgroundService> {
  let preloaded: ChildProcess | undefined;
  return {
    preload: {
      name: 'gateway preload',
      start() {
        try {
          preloaded = spawnGateway(installGatewayProgram(daemon.services.paths.gatewayFiles));
        } catch {
          // `listen` tries again and reports the error. Recovery may have freed space for the copy by then.
        }
      },
      stop: () => void preloaded?.kill(),
    },
    listen: fromStarter('gateway', () => runGateway(daemon, preloaded)),
  };
}

/** Starts the gateway and keeps its settings and its certificate current. */
async function runGateway(
  { core, services, certificate, webCertificate }: Daemon,
  preloaded: ChildProcess | undefined,
): Promise<Stop> {
  const { settings, paths, store, log } = services;
  const gateway = await startGateway({
    settings,
    paths,
    files: installGatewayFiles(paths.gatewayFiles),
    preloaded,
    dynamicSettings: () => {
      const hsts = datacenterOption(store, 'hsts');
      const { cert, key } = certificate;
      const custom = webCertificate.current;
      const web = custom && { cert: custom.cert, key: custom.key };
      return { cert, key, web, ...(hsts === undefined ? {} : { hsts: Number(hsts) }) };
    },
    cleanUp: () => sweepSpool(core, paths.spool),
    log,
  });
  const stopUpdates = store.watch(datacenterOptionsPath, () => gateway.update());
  const stopRenewals = certificate.watch({
    canChange: () => services.quorum.hadQuorum && !hasPeerTask(services),
    areAllNodesOnline: () =>
      Object.keys(readMembers(store)?.nodes ?? {}).every((node) => services.peers.isOnline(node)),
    reload: () => gateway.update(),
    announce: () => services.membership.announce(),
  });
  const stopWebUpdates = webCertificate.watch(() => gateway.update());
  return () => {
    stopWebUpdates();
    stopRenewals();
    stopUpdates();
    return gateway.stop();
  };
}

/** Writes DATA/run/ready. Returns a function that removes it. */
export function markReady({ paths, settings, store }: DaemonServices): Stop {
  // Write a temporary file and rename it, so that a process waiting for the file never reads partial content.
  const next = `${paths.ready}.new`;
  const ready = { url: gatewayUrl(settings), pid: process.pid, node: settings.node };
  writeFileSync(next, JSON.stringify({ ...ready, isRecoveryKeyClaimed: isRecoveryKeyClaimed(store) }));
  // The URL of the node is not secret, so the file is world-readable.
  chmodSync(next, 0o644);
  renameSync(next, paths.ready);
  return () => rmSync(paths.ready, { force: true });
}

/** Prints the URL and login instructions when running on a terminal. */
export async function printLoginHelp({ paths, settings, store }: DaemonServices): Promise<void> {
  if (!process.stdout.isTTY && process.env.RYOKAN_ANNOUNCE !== '1') return;
  const password = (await hasInitialPassword(store, paths))
    ? `in the file ${paths.initialPassword}`
    : 'the one you have set';
  const hint = [
    ...(isRecoveryKeyClaimed(store) ? [] : [`${recoveryKeyHint}\n`]),
    ...(alertStatus(store, settings.node).status === 'confirmed' ? [] : [`${alertsHint}\n`]),
  ].join('');
  process.stdout.write(
    `\nRyokan runs on node ${settings.node}.\nURL:      ${gatewayUrl(settings)}\nUser:     admin@pve (or root@pam with the password of root on this machine)\nPassword: ${password}\n${hint}\n`,
  );
}
