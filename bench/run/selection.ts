/** The benchmarks that fill docs/performance.md, and that `./ryokan bench` runs by default. */

export interface Plan {
  /** Expected duration on two cores, with the installation of the peers. */
  readonly seconds: number;
  /** Debian packages of the programs that Ryokan is compared with. */
  readonly peers?: readonly string[];
}

export const selection: Readonly<Record<string, Plan>> = {
  'start-up': { seconds: 40 },
  commands: { seconds: 40 },
  'first-paint': { seconds: 30 },
  idle: { seconds: 100 },
  'vm-start': { seconds: 90 },
  launch: { seconds: 35 },
  lxc: { seconds: 70 },
  // podman installs only crun, which refuses a host with both cgroup versions.
  application: { seconds: 90, peers: ['podman', 'runc'] },
  stack: { seconds: 130 },
  migration: { seconds: 130 },
  failover: { seconds: 200 },
  standby: { seconds: 150 },
  backup: { seconds: 230, peers: ['restic', 'borgbackup'] },
  restore: { seconds: 120 },
  s3: { seconds: 150, peers: ['rclone'] },
  'many-files': { seconds: 150, peers: ['restic'] },
  'file-restore': { seconds: 70, peers: ['restic'] },
  'many-backups': { seconds: 130 },
  transfer: { seconds: 160, peers: ['openssh-server'] },
  network: { seconds: 80 },
};

/** Every release repeats the selection, so it must end within 45 minutes. The last minute is for the cleanup. */
export const maxRunSeconds = 44 * 60;

/** A benchmark that hangs must leave time for the others. */
export const limitSeconds = ({ seconds }: Plan, elapsedSeconds: number): number =>
  Math.min(seconds + Math.max(seconds, 180), maxRunSeconds - elapsedSeconds);
