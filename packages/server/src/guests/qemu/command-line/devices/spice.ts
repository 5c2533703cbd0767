/**
 * Configures SPICE, an alternative to VNC that supports multiple monitors, audio, clipboard, folder sharing
 * and USB redirection (see "-spice" in the QEMU docs). QEMU listens on a Unix socket without TLS. If QEMU
 * handled TLS, the account that VMs run as could read the private key. The gateway terminates TLS with the
 * node's certificate instead.
 */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { spiceFields, vgaFields } from '@ryokan/api/schema/qemu-options.ts';
import { optionOf } from '../../config.ts';
import { type Arguments, optionText } from '../arguments.ts';
import type { CommandLineContext } from '../context.ts';
import { pciAddressOf } from './pci-addresses.ts';

/** Port names that the guest programs spice-vdagent and spice-webdavd use to find their channels. */
const agentChannel = 'com.redhat.spice.0';
const folderChannel = 'org.spice-space.webdav.0';

/** Returns true if the display type enables SPICE. These are the same types as in Proxmox VE. */
export function hasSpice(config: QemuConfig): boolean {
  return /^(?:qxl|virtio)/.test(optionOf(config, 'vga', vgaFields)?.type ?? '');
}

/**
 * Adds the SPICE server and its channels. The password is set over QMP for each viewer session, and all
 * connections are rejected until then.
 */
export function addSpice(guest: CommandLineContext, args: Arguments): void {
  const { config, paths } = guest;
  const clipboard = optionOf(config, 'vga', vgaFields)?.clipboard;
  const spice = hasSpice(config);
  if (!spice && !clipboard) return;
  const enhancements = optionOf(config, 'spice_enhancements', spiceFields);
  if (spice) {
    const streaming = enhancements?.videostreaming;
    args.add(
      '-spice',
      optionText('unix=on', { addr: paths.spice, 'seamless-migration': true, 'streaming-video': streaming }),
    );
  }
  args.device('virtio-serial-pci', { id: 'spice', ...pciAddressOf(guest, 'spice') });
  // The vdagent channel can have only one host endpoint, either QEMU itself for the VNC clipboard or the
  // SPICE viewer.
  if (clipboard)
    args.chardev('qemu-vdagent', { id: 'vdagent', name: 'vdagent', clipboard: true, mouse: false });
  else args.chardev('spicevmc', { id: 'vdagent', name: 'vdagent' });
  args.device('virtserialport', { bus: 'spice.0', chardev: 'vdagent', name: agentChannel });
  if (!spice || !enhancements?.foldersharing) return;
  args.chardev('spiceport', { id: 'folders', name: folderChannel });
  args.device('virtserialport', { bus: 'spice.0', chardev: 'folders', name: folderChannel });
}
