/**
 * Opens the display of a VM in a SPICE viewer, which the browser launches through a downloaded `.vv` file.
 */
import { qemuSpiceproxy } from '@ryokan/api/methods/qemu/spice.ts';
import type { Guest } from '../../../api/rows.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { translate } from '../../../i18n/index.ts';
import { saveFile } from '../../../util/save-file.ts';
import { viewerFile } from './viewer-file.ts';

/** Requests a SPICE ticket, which is valid for a few seconds, and downloads it as a viewer file. */
export async function openSpice({ node, vmid }: Pick<Guest, 'node' | 'vmid'>): Promise<void> {
  const values = await run(translate('spice.failed'), () =>
    // Have the viewer connect through the same host name that the browser used.
    api.call(qemuSpiceproxy, { node, vmid, proxy: location.hostname }),
  );
  if (!values) return;
  saveFile(`vm-${vmid}.vv`, viewerFile(values), 'application/x-virt-viewer');
}
