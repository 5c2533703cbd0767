/** API and product versions. */

/**
 * `version` is the Proxmox VE version that clients check for compatibility. `product` and `repoid` identify
 * the actual product.
 */
export const apiVersion = {
  version: '9.2.1',
  release: '9.2',
  repoid: '0ea0000000000001',
  product: 'Ryokan 0.1.0',
} as const;
