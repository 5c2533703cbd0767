/**
 * Japanese translations of server and API messages, with one file per message ID prefix. See ../messages.ts.
 */

import { access } from './messages/access.ts';
import { adopt } from './messages/adopt.ts';
import { api } from './messages/api.ts';
import { application } from './messages/application.ts';
import { approval } from './messages/approval.ts';
import { assistant } from './messages/assistant.ts';
import { backup } from './messages/backup.ts';
import { cephCore } from './messages/ceph-core.ts';
import { cephHealth } from './messages/ceph-health.ts';
import { cephOsd } from './messages/ceph-osd.ts';
import { cephPools } from './messages/ceph-pools.ts';
import { cephSafety } from './messages/ceph-safety.ts';
import { cephSetup } from './messages/ceph-setup.ts';
import { cephStatus } from './messages/ceph-status.ts';
import { certificate } from './messages/certificate.ts';
import { check } from './messages/check.ts';
import { classes } from './messages/class.ts';
import { cluster } from './messages/cluster.ts';
import { config } from './messages/config.ts';
import { consequence } from './messages/consequence.ts';
import { console } from './messages/console.ts';
import { conversion } from './messages/conversion.ts';
import { disk } from './messages/disk.ts';
import { diskRecovery } from './messages/disk-recovery.ts';
import { exec } from './messages/exec.ts';
import { firewall } from './messages/firewall.ts';
import { form } from './messages/form.ts';
import { format } from './messages/format.ts';
import { guest } from './messages/guest.ts';
import { ha } from './messages/ha.ts';
import { health } from './messages/health.ts';
import { imports } from './messages/import.ts';
import { inspect } from './messages/inspect.ts';
import { job } from './messages/job.ts';
import { kvm } from './messages/kvm.ts';
import { launch } from './messages/launch.ts';
import { logs } from './messages/logs.ts';
import { lxc } from './messages/lxc.ts';
import { mapping } from './messages/mapping.ts';
import { metrics } from './messages/metrics.ts';
import { migration } from './messages/migration.ts';
import { network } from './messages/network.ts';
import { node } from './messages/node.ts';
import { notice } from './messages/notice.ts';
import { notification } from './messages/notification.ts';
import { oci } from './messages/oci.ts';
import { parameter } from './messages/parameter.ts';
import { patch } from './messages/patch.ts';
import { pci } from './messages/pci.ts';
import { power } from './messages/power.ts';
import { pveSource } from './messages/pve-source.ts';
import { qemu } from './messages/qemu.ts';
import { quota } from './messages/quota.ts';
import { reclaim } from './messages/reclaim.ts';
import { recovery } from './messages/recovery.ts';
import { rehearsal } from './messages/rehearsal.ts';
import { remote } from './messages/remote.ts';
import { replication } from './messages/replication.ts';
import { roster } from './messages/roster.ts';
import { san } from './messages/san.ts';
import { sdnConfig } from './messages/sdn-config.ts';
import { sdnIpam } from './messages/sdn-ipam.ts';
import { sdnNode } from './messages/sdn-node.ts';
import { sdnRouting } from './messages/sdn-routing.ts';
import { selftest } from './messages/selftest.ts';
import { site } from './messages/site.ts';
import { snapshot } from './messages/snapshot.ts';
import { sshKeys } from './messages/ssh-keys.ts';
import { stack } from './messages/stack.ts';
import { standby } from './messages/standby.ts';
import { storage } from './messages/storage.ts';
import { system } from './messages/system.ts';
import { task } from './messages/task.ts';
import { templates } from './messages/templates.ts';
import { trash } from './messages/trash.ts';
import { updates } from './messages/updates.ts';
import { upload } from './messages/upload.ts';
import { ups } from './messages/ups.ts';
import { vmware } from './messages/vmware.ts';

export const messages: Readonly<Record<string, string>> = {
  ...access,
  ...adopt,
  ...api,
  ...approval,
  ...assistant,
  ...conversion,
  ...backup,
  ...cephCore,
  ...cephOsd,
  ...cephPools,
  ...cephSafety,
  ...cephSetup,
  ...cephHealth,
  ...cephStatus,
  ...certificate,
  ...cluster,
  ...config,
  ...disk,
  ...ups,
  ...exec,
  ...firewall,
  ...form,
  ...format,
  ...imports,
  ...inspect,
  ...job,
  ...kvm,
  ...launch,
  ...logs,
  ...lxc,
  ...application,
  ...network,
  ...sdnNode,
  ...node,
  ...notice,
  ...notification,
  ...oci,
  ...parameter,
  ...patch,
  ...pci,
  ...power,
  ...pveSource,
  ...qemu,
  ...roster,
  ...san,
  ...site,
  ...sshKeys,
  ...stack,
  ...standby,
  ...storage,
  ...system,
  ...task,
  ...templates,
  ...trash,
  ...guest,
  ...ha,
  ...health,
  ...mapping,
  ...consequence,
  ...console,
  ...quota,
  ...check,
  ...classes,
  ...sdnConfig,
  ...sdnRouting,
  ...sdnIpam,
  ...reclaim,
  ...diskRecovery,
  ...recovery,
  ...snapshot,
  ...metrics,
  ...migration,
  ...rehearsal,
  ...remote,
  ...updates,
  ...replication,
  ...selftest,
  ...upload,
  ...vmware,
};
