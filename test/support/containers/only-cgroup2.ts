import { inProject } from '../../../scripts/checkout.ts';

/** Command prefix that gives a program the cgroup mounts of Debian 13, whatever this machine mounts. */
export const onlyCgroup2 = ['sh', inProject('test/support/containers/only-cgroup2.sh')] as const;
