import { isIp } from '@ryokan/api/ip-syntax.ts';
import { addressCheck } from '@ryokan/api/methods/network/guest-network.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useCall } from '../../api/query.ts';
import { localized } from '../../i18n/messages.ts';

export interface AddressPlace {
  readonly node: string;
  readonly vmid?: number | undefined;
  readonly bridge: string | undefined;
  readonly tag?: string | number | undefined;
}

/** Returns the server's warning if another guest in the network has the address, given as `192.0.2.10/24`. */
export function useAddressWarning(
  { node, vmid, bridge = '', tag }: AddressPlace,
  cidr = '',
): string | undefined {
  const [address = ''] = cidr.trim().split('/');
  const { data } = useCall(
    addressCheck,
    { node, bridge, address, ...(vmid ? { vmid } : {}), ...(Number(tag) ? { tag: Number(tag) } : {}) },
    { enabled: node !== '' && bridge !== '' && isIp(address), staleTime: 0 },
  );
  const warning = data && textIn(data, 'warning');
  return warning && localized(warning);
}
