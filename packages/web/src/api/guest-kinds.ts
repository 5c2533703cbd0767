/**
 * Describes the differences between VMs and containers as data. Both use the same pages, which look up API
 * methods and labels here. Methods that only one dialog needs are defined next to that dialog, so that they
 * are loaded with it.
 */
import type { GuestAction } from '@ryokan/api/guest-actions.ts';
import type { Method } from '@ryokan/api/method.ts';
import {
  lxcConfigGet,
  lxcConfigSet,
  lxcDestroy,
  lxcPending,
  lxcReboot,
  lxcResize,
  lxcResume,
  lxcShutdown,
  lxcStart,
  lxcStatusCurrent,
  lxcStop,
  lxcSuspend,
} from '@ryokan/api/methods/lxc/lxc.ts';
import {
  qemuConfigGet,
  qemuConfigSet,
  qemuDestroy,
  qemuPending,
  qemuReboot,
  qemuReset,
  qemuResize,
  qemuResume,
  qemuShutdown,
  qemuStart,
  qemuStatusCurrent,
  qemuStop,
  qemuSuspend,
} from '@ryokan/api/methods/qemu/qemu.ts';
import type { PlainKey } from '../i18n/index.ts';

export { guestDisplayName } from './rows.ts';

export type GuestType = 'qemu' | 'lxc';

/** Identifies a guest by the components of its API path. */
export interface GuestRef {
  readonly type: GuestType;
  readonly node: string;
  readonly vmid: number;
}

/** Actions that need a single API call and no form. */
export type PowerAction = Exclude<
  GuestAction,
  'console' | 'snapshot' | 'rollback' | 'clone' | 'migrate' | 'template' | 'edit' | 'remove'
>;

interface Power {
  /** Power actions that this guest type supports, in menu order. */
  readonly power: Readonly<Partial<Record<PowerAction, Method>>>;
  /** Confirmation prompts for actions that interrupt the guest. */
  readonly confirm: Readonly<Partial<Record<PowerAction, PlainKey>>>;
}

const virtualMachine = {
  /** Prefix for the VMID, as in `VM 100`. */
  short: 'VM',
  config: qemuConfigGet,
  setConfig: qemuConfigSet,
  pending: qemuPending,
  status: qemuStatusCurrent,
  destroy: qemuDestroy,
  resize: qemuResize,
  power: {
    start: qemuStart,
    shutdown: qemuShutdown,
    reboot: qemuReboot,
    suspend: qemuSuspend,
    resume: qemuResume,
    stop: qemuStop,
    reset: qemuReset,
  },
  confirm: {
    shutdown: 'guest.confirm.shutdown',
    stop: 'guest.confirm.stop',
    reboot: 'guest.confirm.reboot',
    reset: 'guest.confirm.reset',
    suspend: 'guest.confirm.suspend',
  },
} as const satisfies Power & Readonly<Record<string, unknown>>;

const container = {
  short: 'CT',
  config: lxcConfigGet,
  setConfig: lxcConfigSet,
  pending: lxcPending,
  status: lxcStatusCurrent,
  destroy: lxcDestroy,
  resize: lxcResize,
  power: {
    start: lxcStart,
    shutdown: lxcShutdown,
    reboot: lxcReboot,
    suspend: lxcSuspend,
    resume: lxcResume,
    stop: lxcStop,
  },
  confirm: {
    shutdown: 'guest.confirm.shutdownInit',
    stop: 'guest.confirm.kill',
    reboot: 'guest.confirm.reboot',
    suspend: 'guest.confirm.suspend',
  },
} as const satisfies Power & Readonly<Record<string, unknown>>;

const kinds = { qemu: virtualMachine, lxc: container } as const;

/**
 * Returns the API methods for the guest's type. Both types have the same set of methods, which take the
 * parameters `node` and `vmid`.
 */
export function kindOf(guest: { readonly type: GuestType }): (typeof kinds)[GuestType] {
  return kinds[guest.type];
}

export function powerActionsOf(guest: { readonly type: GuestType }): Power {
  return kinds[guest.type];
}
