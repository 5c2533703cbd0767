/**
 * The handlers and undos of rare work, in which a fraction of a second does not matter. The daemon registers them at
 * its start. A worker loads them on demand, so that the spare worker of an idle node needs less memory.
 */

import type { HandlerTable } from '../api/handler-table.ts';
import { accessHandlers } from '../api/handlers/access/access.ts';
import { accessPermissionHandlers } from '../api/handlers/access/access-explain.ts';
import { accessRealmHandlers } from '../api/handlers/access/access-realms.ts';
import { sessionHandlers } from '../api/handlers/access/access-sessions.ts';
import { secondFactorHandlers } from '../api/handlers/access/access-tfa.ts';
import { accessUserHandlers } from '../api/handlers/access/access-users.ts';
import { missingDisksHandlers } from '../api/handlers/backup/missing-disks.ts';
import { rehearsalHandlers } from '../api/handlers/backup/standby-rehearsal.ts';
import { cephConfigHandlers } from '../api/handlers/ceph/config.ts';
import { cephControlHandlers } from '../api/handlers/ceph/control.ts';
import { cephDaemonHandlers } from '../api/handlers/ceph/daemons.ts';
import { cephOsdHandlers } from '../api/handlers/ceph/osd.ts';
import { cephPoolHandlers } from '../api/handlers/ceph/pools.ts';
import { cephSetupHandlers } from '../api/handlers/ceph/setup.ts';
import { acmeHandlers } from '../api/handlers/cluster/acme.ts';
import { clusterTaskHandlers } from '../api/handlers/cluster/cluster-change.ts';
import { clusterUpdateHandlers } from '../api/handlers/cluster/cluster-update.ts';
import { selftestHandlers } from '../api/handlers/cluster/selftest.ts';
import { classHandlers } from '../api/handlers/guests/classes.ts';
import { guestUpdateTaskHandlers } from '../api/handlers/guests/guest-updates.ts';
import { ownedJobTaskHandlers } from '../api/handlers/guests/owned-jobs.ts';
import { quotaHandlers } from '../api/handlers/guests/quotas.ts';
import { rescanHandlers } from '../api/handlers/guests/rescan.ts';
import { stackHandlers } from '../api/handlers/guests/stacks.ts';
import { lxcImageHandler } from '../api/handlers/lxc/lxc-image.ts';
import { adoptionHandlers } from '../api/handlers/migration/adoption.ts';
import { importAssistantHandlers } from '../api/handlers/migration/import-assistant.ts';
import { remoteMigrationTaskHandlers } from '../api/handlers/migration/remote-migration.ts';
import { certificateHandlers } from '../api/handlers/node/certificates.ts';
import { packageTaskHandlers } from '../api/handlers/node/packages.ts';
import { systemHandlers } from '../api/handlers/node/system.ts';
import { sdnTaskHandlers } from '../api/handlers/sdn/apply-task.ts';
import { siteReleaseHandler } from '../api/handlers/sites/release.ts';
import { diskHandlers } from '../api/handlers/storage/disks.ts';
import { sanHandlers } from '../api/handlers/storage/san.ts';
import { trashHandlers } from '../api/handlers/storage/trash.ts';
import { osdUndos } from '../ceph/osd/create.ts';
import { acmeUndos } from '../certificates/acme/dns-challenge.ts';
import { guestUpdateUndos } from '../guest-updates/report.ts';
import type { Services } from '../node/services.ts';
import { leaveUndos } from '../procedures/join/interrupted-leave.ts';
import { joinUndos } from '../procedures/join/join-task.ts';
import { sanUndos } from '../procedures/san/setup.ts';
import { diskUndos } from '../storage/hardware/disks/prepare.ts';
import type { UndoTable } from '../tasks/undo.ts';
import type { Core } from './composition.ts';

export function registerAdministration({ table, undos, services }: Core): void {
  administrationUndos(undos, services);
  administrationHandlers(table, services);
}

function administrationUndos(undos: UndoTable, services: Services): void {
  joinUndos(undos, services);
  leaveUndos(undos, services);
  acmeUndos(undos, services);
  diskUndos(undos);
  sanUndos(undos, services);
  osdUndos(undos, services);
  guestUpdateUndos(undos, services);
}

export function administrationHandlers(table: HandlerTable, services: Services): void {
  clusterTaskHandlers(table, services);
  lxcImageHandler(table, services);
  stackHandlers(table, services);
  guestUpdateTaskHandlers(table, services);
  acmeHandlers(table, services);
  certificateHandlers(table, services);
  cephSetupHandlers(table, services);
  cephConfigHandlers(table, services);
  cephDaemonHandlers(table, services);
  cephPoolHandlers(table, services);
  cephOsdHandlers(table, services);
  cephControlHandlers(table, services);
  accessHandlers(table, services);
  accessRealmHandlers(table, services);
  accessUserHandlers(table, services);
  accessPermissionHandlers(table, services);
  secondFactorHandlers(table, services);
  sessionHandlers(table, services);
  diskHandlers(table, services);
  sanHandlers(table, services);
  systemHandlers(table, services);
  importAssistantHandlers(table, services);
  adoptionHandlers(table, services);
  rescanHandlers(table, services);
  trashHandlers(table, services);
  missingDisksHandlers(table, services);
  rehearsalHandlers(table, services);
  quotaHandlers(table, services);
  classHandlers(table, services);
  ownedJobTaskHandlers(table, services);
  siteReleaseHandler(table, services);
  remoteMigrationTaskHandlers(table, services);
  sdnTaskHandlers(table, services);
  packageTaskHandlers(table, services);
  clusterUpdateHandlers(table, services);
  selftestHandlers(table, services);
}
