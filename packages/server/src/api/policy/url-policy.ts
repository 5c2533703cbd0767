/** Which addresses the node fetches URLs from on behalf of a user. */
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { Services } from '../../guests/core/services.ts';
import type { Reach } from '../../host/net/egress-policy.ts';

/** Administrators of the node reach what it reaches; others what the datacenter option `url-reach` allows. */
export function urlReach({ access, settings, store }: Services, user: string): Reach {
  if (user === 'root@pam' || access.privileges(user, `/nodes/${settings.node}`).has('Sys.Modify'))
    return 'any';
  const option = datacenterOption(store, 'url-reach');
  return option === 'any' || option === 'public' ? option : 'network';
}
