/** Lists the health checks of a node. */

import { fail2banCheck } from '../access/auth/fail2ban.ts';
import { initialPasswordCheck, realmTlsCheck } from '../access/health.ts';
import { nodeDefaultsCheck } from '../backup/core/node-defaults.ts';
import { certificateCheck } from '../certificates/health.ts';
import type { EtcdMaintenance } from '../cluster/etcd/maintenance.ts';
import { etcdMemberCheck } from '../cluster/etcd/member-check.ts';
import { configFilesCheck } from '../config-files/health.ts';
import { refusedEditsCheck } from '../config-files/refused-edits.ts';
import { failedUpdatesCheck } from '../guest-updates/health.ts';
import { guestConfigCheck, pendingReviewsCheck } from '../guests/health.ts';
import { cephKeysCheck } from '../guests/qemu/confinement/keyless-source.ts';
import { haProtectionCheck } from '../ha/health.ts';
import type { HighAvailability } from '../ha/service.ts';
import { diskSpaceCheck, unexpectedErrorsCheck } from '../host/health.ts';
import type { HealthCheck } from '../host/health-check.ts';
import type { SpaceWatch } from '../host/space-reserve.ts';
import { metricServersCheck } from '../metrics/health.ts';
import type { FirewallWatch } from '../network/firewall/watch.ts';
import { foreignFilterCheck } from '../network/foreign-filters/watch.ts';
import { bridgeCheck, firewallCheck } from '../network/health.ts';
import { acceleratorCheck, type NodeAccelerator } from '../node/accelerator.ts';
import type { Services } from '../node/services.ts';
import { timeSyncCheck } from '../node/system/health.ts';
import { alertsCheck } from '../notifications/alerts/status.ts';
import {
  notificationDeliveryCheck,
  notificationLoginsCheck,
  notificationTargetsCheck,
} from '../notifications/health.ts';
import { systemMailCheck } from '../notifications/mail/system-mail.ts';
import { templatesCheck } from '../notifications/templates/message-templates.ts';
import { sdnAddressCheck } from '../procedures/sdn/address-service.ts';
import { sdnChecks } from '../procedures/sdn/service.ts';
import { clusterUpdateCheck, kernelTrialCheck, updatesCheck } from '../procedures/updates/health.ts';
import { storageUsageCheck } from '../storage/health.ts';
import type { LiveState } from './live-state.ts';

interface CheckedParts {
  readonly live: LiveState;
  readonly accelerator: NodeAccelerator;
  readonly space: SpaceWatch;
  readonly etcdMaintenance: EtcdMaintenance;
  readonly ha: HighAvailability;
  readonly firewall: FirewallWatch;
}

/** The API returns the warnings in the order of this list. */
export function healthChecksOf(
  services: Services,
  { live, accelerator, space, etcdMaintenance, ha, firewall }: CheckedParts,
): HealthCheck[] {
  const { store, paths, settings, storage } = services;
  return [
    initialPasswordCheck(store, paths),
    acceleratorCheck(accelerator),
    bridgeCheck,
    foreignFilterCheck(services.paths),
    ...sdnChecks(services),
    certificateCheck(services),
    timeSyncCheck(paths),
    sdnAddressCheck(store),
    guestConfigCheck(live.guests),
    configFilesCheck(store, settings.node),
    refusedEditsCheck(paths.run),
    pendingReviewsCheck(services),
    cephKeysCheck(services),
    diskSpaceCheck(() => space.current, paths.root),
    storageUsageCheck(
      storage,
      settings.node,
      (name, timeframe) => live.sampler.storage(name).read(timeframe),
      live,
    ),
    etcdMemberCheck(() => etcdMaintenance.current.find(({ name }) => name === settings.node)),
    haProtectionCheck(ha),
    metricServersCheck(live.metricSender),
    updatesCheck(services),
    kernelTrialCheck(services),
    clusterUpdateCheck(services),
    failedUpdatesCheck(services),
    unexpectedErrorsCheck,
    firewallCheck(paths, firewall),
    nodeDefaultsCheck,
    fail2banCheck,
    templatesCheck(store),
    systemMailCheck(store),
    notificationTargetsCheck(store),
    alertsCheck(store, services.settings.node),
    notificationLoginsCheck(store),
    realmTlsCheck(store),
    notificationDeliveryCheck(store, paths.root),
  ];
}
