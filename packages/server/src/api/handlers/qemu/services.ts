/** The daemon's services plus the live state of VMs, which only VM handlers may use. */
import type { Balancer } from '../../../guests/qemu/balloon/balancer.ts';
import type { QemuMonitor } from '../../../guests/qemu/monitor/monitor.ts';
import type { DaemonServices } from '../../daemon-services.ts';

export interface QemuDaemonServices extends DaemonServices {
  readonly monitor: QemuMonitor;
  readonly balancer: Balancer;
}
