/** The context in which the host resources of a starting VM are prepared. */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';

/** Context passed to each step of a VM start. */
export interface VmStartContext {
  readonly services: GuestServices;
  readonly vmid: number;
  /** The VM config with pending changes applied. */
  readonly config: QemuConfig;
  /** The user that QEMU runs as. */
  readonly user: { readonly uid: number; readonly gid: number };
  readonly context: ChangeContext;
  /**
   * True for an incoming migration. Disk contents, such as the cloud-init image and TPM state, must then be
   * left unchanged.
   */
  readonly isIncoming?: boolean;
}
