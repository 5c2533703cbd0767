import type { Guest } from '../../../api/rows.ts';

/** Returns the HA resource ID of a guest, such as `vm:100` or `ct:101`. */
export const sidOf = ({ type, vmid }: Guest): string => `${type === 'qemu' ? 'vm' : 'ct'}:${vmid}`;
