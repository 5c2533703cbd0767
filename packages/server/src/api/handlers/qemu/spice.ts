/** SPICE consoles. Issues tickets for viewers and resolves them to a target for the gateway's proxy. */

import { randomBytes, X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { qemuSpiceproxy } from '@ryokan/api/methods/qemu/spice.ts';
import { msg } from '@ryokan/api/text.ts';
import { unixTarget } from '../../../console/sessions.ts';
import { spicePort } from '../../../console/spice-tickets.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import { requireRunningVm } from '../../../guests/qemu/lifecycle/power.ts';
import { qemuRunPaths } from '../../../guests/qemu/run-paths.ts';
import { nodeAddress } from '../../../host/node-settings.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import type { QemuDaemonServices } from './services.ts';

/**
 * Hotkeys that the viewer handles itself instead of sending them to the guest. The viewer's defaults conflict
 * with keys that users need inside the guest.
 */
const viewerKeys = {
  'toggle-fullscreen': 'Shift+F11',
  'release-cursor': 'Ctrl+Alt+R',
  'secure-attention': 'Ctrl+Alt+Ins',
};

export function spiceHandlers(table: HandlerTable, services: QemuDaemonServices): void {
  const { consoles, monitor, settings, store } = services;
  const requireSpiceDisplay = (vmid: number): string => {
    const { name = `vm-${vmid}` } = readGuest(store, 'qemu', settings.node, vmid).file.properties;
    requireRunningVm(services, vmid);
    if (!existsSync(qemuRunPaths(services.paths, vmid).spice)) {
      throw new RyokanError(
        'state',
        msg`[console.noSpice] VM ${vmid} has no SPICE display. Set its display (vga) to qxl or virtio and restart the VM`,
        { context: { vmid } },
      );
    }
    return name;
  };
  const open = async ({ vmid, proxy }: ParamsOf<typeof qemuSpiceproxy>, call: Call) => {
    const name = requireSpiceDisplay(vmid);
    const password = randomBytes(18).toString('base64url');
    const qmp = await monitor.connection(vmid);
    await qmp.execute('set_password', { protocol: 'spice', password });
    await qmp.execute('expire_password', { protocol: 'spice', time: '+30' });
    const host = consoles.spice.make(call, vmid, settings.node);
    return viewerFields(services, { title: `VM ${vmid} - ${name}`, host, password, proxy });
  };
  table.on(qemuSpiceproxy, open, { plan: ({ vmid }) => void requireSpiceDisplay(vmid) });
}

interface ViewerAccess {
  readonly title: string;
  /** The ticket for the proxy. */
  readonly host: string;
  readonly password: string;
  readonly proxy: string | undefined;
}

/** Returns the values of a .vv file. */
export function viewerFields(services: DaemonServices, { title, host, password, proxy }: ViewerAccess) {
  const { settings } = services;
  return {
    type: 'spice',
    title,
    host,
    // Use the API port, so that no extra firewall port is needed and several nodes on one host do not
    // conflict.
    proxy: `http://${urlHost(proxy ?? nodeAddress(settings))}:${settings.port}`,
    'tls-port': spicePort,
    password,
    ...tlsTrustFields(services.certificate.cert),
    ...viewerKeys,
    'delete-this-file': 1 as const,
  };
}

/**
 * Returns the fields that the viewer uses to verify the node: the CA certificate and the subject of the
 * node's certificate.
 */
function tlsTrustFields(chain: string): { ca: string; 'host-subject': string } {
  const certificates = chain.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n?/g) ?? [];
  const subject = new X509Certificate(certificates[0] ?? '').subject;
  // Node.js separates the subject's components with newlines, but the viewer expects commas.
  const parts = subject.split('\n').map((part) => part.replace(/[,\\]/g, '\\$&'));
  return { ca: certificates.at(-1) ?? '', 'host-subject': parts.join(',') };
}

/**
 * Returns a function that resolves the target of a CONNECT request, `<ticket>:<port>`, to a relay socket
 * token. The function throws 'forbidden' unless the ticket was issued by this node and has not expired.
 */
export function spiceTunnel(services: DaemonServices): (target: string) => string {
  const { consoles, paths } = services;
  return (target) => {
    const ticket = consoles.spice.find(target.replace(/:\d+$/, ''));
    if (!ticket)
      throw new RyokanError(
        'forbidden',
        msg`[console.invalidSpiceTicket] the SPICE ticket is invalid or has expired. Open the console again`,
      );
    const { caller, vmid, shell } = ticket;
    if (shell) return consoles.tunnel(caller, `/nodes/${services.settings.node}`, shell);
    return consoles.tunnel(caller, `/vms/${vmid}`, unixTarget(qemuRunPaths(paths, vmid).spice, false));
  };
}
