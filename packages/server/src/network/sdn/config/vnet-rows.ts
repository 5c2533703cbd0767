/** Shows VNets in the list of a node's interfaces as Proxmox VE does: only on request, and without their helper devices. */
import type { NetworkRow } from '../../host/interface-rows.ts';
import { findById, type RunningConfig } from '../model.ts';

export function withVnetRows(
  rows: NetworkRow[],
  { version, vnets }: RunningConfig,
  type: string | undefined,
): NetworkRow[] {
  if (version === 0) return rows;
  const wantsVnets = type === 'any_bridge' || type === 'include_sdn';
  return rows.flatMap((row): NetworkRow[] => {
    const vnet = findById(vnets, row.iface);
    if (vnet) return wantsVnets ? [{ ...row, type: 'vnet', comments: vnet.alias }] : [];
    return row.file?.endsWith('/interfaces.d/sdn') ? [] : [row];
  });
}
