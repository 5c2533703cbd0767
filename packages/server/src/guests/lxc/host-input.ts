/**
 * Host resources prepared for a container start. The LXC config is generated from these and the container
 * config.
 */
import type { IdRange } from '../../host/process/user-namespace.ts';

/**
 * Staging directory for a container's mounts. On the host it stays empty. Each container's mount namespace
 * has its own mounts under this path.
 */
export const stagingDir = '/run/ryokan-ct';

/** Returns the mount point of a volume in the staging directory. */
export const stagePath = (key: string): string => `${stagingDir}/${key === 'rootfs' ? 'root' : key}`;

export interface PreparedMount {
  /** Path of the mount in the namespace from which the container is started. */
  readonly source: string;
  /** Absolute path inside the container. */
  readonly target: string;
  /** Mount options in addition to `bind`, such as `ro` or `nosuid`. */
  readonly options: readonly string[];
  /** Type of the target, which is created if it is missing. */
  readonly kind: 'dir' | 'file';
}

export interface PreparedNetDevice {
  /** Index of the network device, such as 0 for net0. */
  readonly index: number;
  /** Name of the host device that is moved into the container. */
  readonly device: string;
  readonly mtu: number;
}

export interface LxcHost {
  readonly vmid: number;
  /** Path of the container's cgroup within each hierarchy, such as `ryokan-node1/100`. */
  readonly cgroup: string;
  /** cgroup version that provides the controllers. */
  readonly cgroupVersion: 1 | 2;
  /** True if the kernel supports swap accounting (memory+swap in cgroup v1). */
  readonly countsSwap: boolean;
  /** CPUs that the container may run on, such as `0-1`. Undefined means all CPUs. */
  readonly cpus?: string;
  readonly ids: readonly IdRange[];
  readonly mounts: readonly PreparedMount[];
  readonly netDevices: readonly PreparedNetDevice[];
  /** Access rules for devices beyond the default set, such as `c 10:200 rw`. */
  readonly devices: readonly string[];
  /** Files provided by lxcfs. Each path is relative to both `lxcfsRoot` and the container's root. */
  readonly lxcfs: readonly string[];
  readonly seccomp: string;
  /** True if the kernel supports AppArmor. */
  readonly apparmor: boolean;
}

export const lxcfsRoot = '/var/lib/lxcfs';

/** The child of the container's cgroup that its processes run in, and see as the root. */
export const innerCgroup = 'ns';
