/** Handlers for migrating guests to and from another cluster. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  lxcRemoteMigrate,
  lxcTunnel,
  lxcTunnelSocket,
  qemuRemoteMigrate,
  qemuTunnel,
  qemuTunnelSocket,
} from '@ryokan/api/methods/migration/remote-migration.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { unixTarget } from '../../../console/sessions.ts';
import type { ConfigProperties } from '../../../guests/core/config/config-file.ts';
import type { GuestDriver } from '../../../guests/core/driver.ts';
import { assertGuestUnlocked, claimGuest } from '../../../guests/core/guest-store.ts';
import { storagesIn } from '../../../guests/core/owned-volumes.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import { type Guest, loadLocalGuest } from '../../../guests/guest.ts';
import { shutdownTimeoutOf } from '../../../guests/startup-order.ts';
import { parseNameMapping } from '../../../migration/name-mapping.ts';
import { parseEndpoint } from '../../../migration/remote/endpoint.ts';
import type { TunnelPermissions } from '../../../migration/remote/incoming-tunnel.ts';
import { receiveFromCluster } from '../../../migration/remote/receive.ts';
import { assertRemotelyMigratable, migrateToCluster } from '../../../migration/remote/send.ts';
import type { RemoteMigration } from '../../../migration/remote/send-volumes.ts';
import { resolveTunnelSocket, tunnelSocket, waitForTunnelSocket } from '../../../migration/remote/sockets.ts';
import { defaultShutdownTimeoutSeconds } from '../../../migration/request.ts';
import type { Services } from '../../../node/services.ts';
import { createCall } from '../../call.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { RelayReply } from '../../dispatcher.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { urlReach } from '../../policy/url-policy.ts';
import { authorizeVmidUse } from '../../policy/vmid-access.ts';

/** Tunnel tickets are bound to a socket path instead of a port. */
const noPort = 0;
const ticketPath = (socket: string): string => `/socket/${socket}`;

export function remoteMigrationTaskHandlers(table: HandlerTable, services: Services): void {
  for (const [method, type] of [
    [qemuRemoteMigrate, 'qemu'],
    [lxcRemoteMigrate, 'lxc'],
  ] as const)
    table.onTask(method, {
      check(params, call) {
        const guest = loadLocalGuest(services, type, params.vmid);
        assertGuestUnlocked(guest.config.properties, type);
        assertRemotelyMigratable(services, guest, optionsOf(services, guest, params, call.user));
      },
      run(params, task) {
        const guest = loadLocalGuest(services, type, params.vmid);
        return migrateToCluster(services, optionsOf(services, guest, params, task.user), task);
      },
    });
  for (const [method, driver] of [
    [qemuTunnel, guestDrivers.qemu],
    [lxcTunnel, guestDrivers.lxc],
  ] as const)
    table.onTask(method, {
      async check({ vmid, storages = '' }, call) {
        call.authorize('/', ['Sys.Incoming']);
        for (const storage of splitList(storages)) {
          call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
          services.storage.assertContentAllowed(storage, driver.volumes.content);
        }
        await authorizeVmidUse(services, call, vmid);
        await claimGuest(services.store, driver.type, services.settings.node, vmid, call.user);
        return [{ name: 'guest.remove-claim', args: { vmid } }];
      },
      run: ({ vmid }, task) =>
        receiveFromCluster(
          services,
          driver,
          vmid,
          tunnelPermissionsOf(services, driver, vmid, task.user),
          task,
        ),
      async buildResponse(upid, { vmid }, call) {
        await waitForTunnelSocket(services.paths, vmid);
        const socket = tunnelSocket(services.paths, vmid);
        return { upid, socket, ticket: services.access.consoleTicket(call.user, ticketPath(socket), noPort) };
      },
    });
}

export function tunnelSocketHandlers(table: HandlerTable, services: DaemonServices): void {
  const { access, consoles, paths } = services;
  const open = (vmid: number, socket: string, ticket: string, call: Call) => {
    const path = resolveTunnelSocket(paths, vmid, socket);
    if (path === undefined || !access.checkConsoleTicket(ticket, call.user, ticketPath(socket), noPort))
      throw new RyokanError('forbidden', msg`[remote.invalidTicket] invalid tunnel ticket`);
    return new RelayReply(consoles.crossClusterTunnel(call, unixTarget(path, false))) as never;
  };
  for (const method of [qemuTunnelSocket, lxcTunnelSocket])
    table.on(method, ({ vmid, socket, ticket }, call) => open(vmid, socket, ticket, call));
}

/** The container method accepts all parameters of the VM method, so its type covers both. */
type RemoteParams = ParamsOf<typeof lxcRemoteMigrate>;

function optionsOf(
  services: Services,
  { config, driver }: Guest,
  params: RemoteParams,
  user: string,
): RemoteMigration {
  return {
    vmid: params.vmid,
    endpoint: parseEndpoint(params['target-endpoint']),
    reach: urlReach(services, user),
    targetVmid: params['target-vmid'] ?? params.vmid,
    storages: parseNameMapping(params['target-storage']),
    bridges: parseNameMapping(params['target-bridge']),
    remove: params.delete === true,
    allowNewUid: params['allow-new-uid'] === true,
    online: params.online === true,
    restartWithin: params.restart
      ? (params.timeout ?? shutdownTimeoutOf(services.store, params.vmid, defaultShutdownTimeoutSeconds))
      : undefined,
    rateLimit: bandwidthLimitFor(
      services,
      user,
      'migration',
      params.bwlimit,
    )(storagesIn(config.properties, driver)),
  };
}

/** Returns checks that authorize each incoming volume and config against the caller's permissions. */
function tunnelPermissionsOf(
  services: Services,
  driver: GuestDriver,
  vmid: number,
  user: string,
): TunnelPermissions {
  const { signal } = new AbortController();
  const call = createCall(services, { user, remote: 'tunnel', source: { signal } });
  return {
    authorizeStorage: (storage) => call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']),
    authorizeConfig(properties: ConfigProperties) {
      // Exclude generated metadata. Users do not set these keys, so they require no privilege.
      const { meta: _meta, vmgenid: _vmgenid, 'hardware-version': _hardware, ...set } = properties;
      const change = { set, delete: [], revert: [], force: false };
      driver.permissions.authorizeCreate(services, call, { vmid }, change);
    },
    ticketFor: (socket) => services.access.consoleTicket(user, ticketPath(socket), noPort),
  };
}
