/** The daemon's services plus the live state of containers, which only container handlers may use. */
import type { LxcMonitor } from '../../../guests/lxc/monitor.ts';
import type { DaemonServices } from '../../daemon-services.ts';

export interface LxcDaemonServices extends DaemonServices {
  readonly containers: LxcMonitor;
}
