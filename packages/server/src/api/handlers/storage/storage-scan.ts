/** Handlers that scan for shares, targets and pools that a new storage could use. */

import {
  scanCifs,
  scanIndex,
  scanIscsi,
  scanLvm,
  scanLvmThin,
  scanNfs,
  scanNvme,
  scanPbs,
  scanZfs,
} from '@ryokan/api/methods/storage/storage-scan.ts';
import {
  cifsShares,
  iscsiTargets,
  nfsExports,
  thinPools,
  volumeGroups,
  zfsPools,
} from '../../../storage/core/config/scan.ts';
import { datastores } from '../../../storage/core/config/scan-backup-server.ts';
import { nvmeSubsystems } from '../../../storage/hardware/san/nvme.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function scanHandlers(table: HandlerTable): void {
  table.on(scanIndex, () => childrenOf(scanIndex, 'method'));
  table.on(scanNfs, ({ server }) => nfsExports(server));
  table.on(scanCifs, ({ server, username, password, domain }) =>
    cifsShares(server, { username, password, domain }),
  );
  table.on(scanPbs, ({ server, port = 8007, fingerprint, username, password }) =>
    datastores({ server, port, fingerprint }, { username, password }),
  );
  table.on(scanIscsi, ({ portal }) => iscsiTargets(portal));
  table.on(scanNvme, ({ portal }) => nvmeSubsystems(portal));
  table.on(scanLvm, () => volumeGroups());
  table.on(scanLvmThin, ({ vg }) => thinPools(vg));
  table.on(scanZfs, () => zfsPools());
}
