/** API and product versions. */
import { productVersion } from '@ryokan/api/version.ts';

/**
 * `version` is the Proxmox VE version that clients check for compatibility. `product` and `repoid` identify
 * the actual product.
 */
export const apiVersion = {
  version: '9.2.1',
  release: '9.2',
  repoid: '0ea0000000000001',
  product: `Ryokan ${productVersion}`,
} as const;
