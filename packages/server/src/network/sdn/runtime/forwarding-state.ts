/**
 * Records the forwarding switches that are on only for the sake of Ryokan's networks. The NAT bridge has such a
 * record too. An uplink that both need is in both, and the last one to release it turns it off.
 */
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';

/** IPv6 has only a switch for the whole host. */
export interface Forwarding {
  readonly ipv4: readonly string[];
  readonly ipv6: boolean;
}

export const forwardingFile = defineStateFile<Forwarding, { readonly root: string }>({
  path: ({ root }) => join(root, 'sdn-forwarding.json'),
  schema: Type.Object({ ipv4: Type.Array(Type.String()) }),
  // Without the record, the switches stay on until the next boot.
  onDamage: 'reset',
});
