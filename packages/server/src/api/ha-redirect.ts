/**
 * Turns start, stop and migrate calls for HA guests into requests to the HA manager, which would revert any
 * change that bypassed it.
 */
import type { Method } from '@ryokan/api/method.ts';
import { haRequestMigrate, haRequestStart, haRequestStop } from '@ryokan/api/methods/ha/ha-requests.ts';
import { lxcShutdown, lxcStart, lxcStop } from '@ryokan/api/methods/lxc/lxc.ts';
import { lxcMigrate } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { qemuMigrate } from '@ryokan/api/methods/migration/qemu-migration.ts';
import { qemuShutdown, qemuStart, qemuStop } from '@ryokan/api/methods/qemu/qemu.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { quorumLoss } from '../cluster/quorum.ts';
import { datacenterOption } from '../config-store/documents/datacenter-options.ts';
import { hasStandbyMark } from '../guests/core/config/standby-mark.ts';
import { loadGuest } from '../guests/guest.ts';
import { vmidOf } from '../ha/configuration.ts';
import { assertMovePossible, assertStartPossible, assertStopPossible } from '../ha/request-checks.ts';
import { assertMigrationAllowed } from '../ha/validation.ts';
import { migrationStrategies } from '../migration/strategies.ts';
import { isShared } from '../storage/core/config/storage-config.ts';
import type { DaemonServices } from './daemon-services.ts';
import { lostOptions } from './ha-options.ts';

type Params = Readonly<Record<string, unknown>>;

export interface Redirection {
  readonly method: Method;
  readonly params: Record<string, unknown>;
}

const requests: ReadonlyMap<string, (params: Params) => Redirection> = new Map([
  ...[qemuStart, lxcStart, haRequestStart].map(
    ({ id }) => [id, (params: Params) => redirectTo(haRequestStart, params)] as const,
  ),
  ...[qemuStop, lxcStop].map(
    ({ id }) => [id, (params: Params) => redirectTo(haRequestStop, { ...params, timeout: 0 })] as const,
  ),
  ...[qemuShutdown, lxcShutdown, haRequestStop].map(
    ({ id }) => [id, (params: Params) => redirectTo(haRequestStop, params)] as const,
  ),
  ...[qemuMigrate, lxcMigrate, haRequestMigrate].map(
    ({ id }) => [id, (params: Params) => redirectTo(haRequestMigrate, params)] as const,
  ),
]);

/** Builds a redirection to `method`, keeping only the parameters that the method accepts. */
const redirectTo = (method: unknown, params: Params): Redirection => {
  const { properties } = (method as Method).params;
  const taken = Object.entries(params).filter(
    ([key, value]) => Object.hasOwn(properties, key) && value !== undefined,
  );
  return { method: method as Method, params: Object.fromEntries(taken) };
};

/**
 * Returns the HA request that replaces the call, or undefined if the call should run as requested. Throws if
 * HA would not carry out the request.
 */
export function haRedirection(
  services: DaemonServices,
  method: Method,
  params: Params,
): Redirection | undefined {
  const request = requests.get(method.id);
  const { env } = services.ha;
  if (!request || env.managerStatus()?.value.disarm?.mode === 'ignore') return undefined;
  const service = [...env.configuration().services.values()].find(({ sid }) => vmidOf(sid) === params.vmid);
  if (!service || service.state === 'ignored') return undefined;
  // HA stops by force a guest that does not shut down in time. It does not restart one that is locked for another site.
  const isGentle = [qemuShutdown, lxcShutdown].some(({ id }) => id === method.id) && !params.forceStop;
  if (isGentle && hasStandbyMark(services.store, vmidOf(service.sid))) return undefined;
  const redirection = request(params);
  // No request reaches the manager without quorum. The start itself decides whether it is safe and says why not.
  if (redirection.method.id === haRequestStart.id && quorumLoss(services.paths)) return undefined;
  const { target } = redirection.params;
  if (typeof target === 'string') {
    assertMigrationAllowed(services, service.sid, target);
    assertMovePossible(services, service.sid, target);
  } else if (redirection.method.id === haRequestStart.id) assertStartPossible(services, service.sid);
  else assertStopPossible(services, service.sid);
  const lost = lostOptions(method, params, redirection.params, {
    localStorages: () => localStorages(services, vmidOf(service.sid)),
    migrationDefaults: datacenterOption(services.store, 'migration'),
  });
  return { ...redirection, params: { ...redirection.params, ...lost } };
}

function localStorages(services: DaemonServices, vmid: number): string[] {
  const { driver, config } = loadGuest(services, vmid);
  const shared = services.storage.configs().filter(isShared);
  return migrationStrategies[driver.type]
    .volumesIn(config)
    .map(({ volid }) => parseVolumeId(volid).storage)
    .filter((name) => !shared.some(({ storage }) => storage === name));
}
