/** The guests of the test. Each one continuously writes numbered records and acknowledges them. */

export interface GuestPlan {
  readonly vmid: number;
  readonly type: 'qemu' | 'lxc';
  readonly storage: 'shared' | 'local' | 'pool';
  readonly isHa: boolean;
  /** Number of other nodes that have a replica. */
  readonly replicas: number;
}

export const guests: readonly GuestPlan[] = [
  { vmid: 100, type: 'qemu', storage: 'shared', isHa: true, replicas: 0 },
  { vmid: 101, type: 'qemu', storage: 'local', isHa: true, replicas: 2 },
  { vmid: 102, type: 'qemu', storage: 'local', isHa: false, replicas: 0 },
  { vmid: 200, type: 'lxc', storage: 'pool', isHa: true, replicas: 2 },
  { vmid: 201, type: 'lxc', storage: 'shared', isHa: true, replicas: 0 },
];

export const commandOf = ({ type }: GuestPlan): string => (type === 'qemu' ? 'qm' : 'pct');
export const serviceOf = ({ type, vmid }: GuestPlan): string => `${type === 'qemu' ? 'vm' : 'ct'}:${vmid}`;

/**
 * The containers' equivalent of support/vm/record-guest.s. Line N of /records is "N BOOT". Acknowledgements go to
 * /dev, which is a tmpfs. No sync is needed, because a lab node's power loss spares the kernel's page cache.
 */
export const containerWriter = `(
  IFS=- read -r boot rest < /proc/sys/kernel/random/uuid
  touch /records
  number=$(wc -l < /records)
  while :; do
    number=$((number + 1))
    echo "$number $boot" >> /records && echo "$number $boot" >> /dev/acknowledged
    sleep 0.5
  done
) &
`;
