/** What the installer needs from the system that was booted from the ISO. Tests replace it. */
import type { AlertAnswers } from '@ryokan/server/notifications/alerts/target-options.ts';
import type { Keyboard } from '../answer/keyboards.ts';
import type { Identity } from '../install/configure.ts';
import type { InstallOptions, Progress } from '../install/install.ts';
import type { Inventory } from '../inventory/inventory.ts';
import type { Plan, PlannedNetwork, Secrets } from '../plan/plan.ts';

export const logFile = '/var/log/ryokan-installer.log';

/** Where an answer server is, according to DHCP options 250 and 251. */
export interface AnswerServer {
  readonly url?: string;
  readonly fingerprint?: string;
}

export interface LiveSystem {
  /** Mount point of the ISO. */
  readonly mediumFolder: string;
  /** Writes to the log. */
  log(line: string): void;
  /** Writes to the console and the log. */
  say(line: string): void;
  sleep(milliseconds: number): Promise<void>;
  probe(): Promise<Inventory>;
  /** Opens no disk, so it may run during the installation. */
  probeNetwork(): Promise<Pick<Inventory, 'interfaces' | 'dhcp'>>;
  /** Resolves with the first lease, or when no server has responded. Later calls return the same result. */
  requestLease(): Promise<AnswerServer>;
  /** Gives the installer the node's address, on a network without DHCP. */
  useAddress(network: PlannedNetwork): Promise<void>;
  /** Returns undefined if the name has no TXT record. */
  lookUpText(name: string): Promise<string | undefined>;
  /** Returns the devices that hold an installer ISO. */
  findMedia(): Promise<string[]>;
  /** Mounts the file system with this label read-only and returns the folder, or undefined if there is none. */
  mountLabel(label: string): Promise<string | undefined>;
  setKeyboard(keyboard: Keyboard): Promise<void>;
  sendTestAlert(answers: AlertAnswers, node: string): Promise<void>;
  install(
    plan: Plan,
    secrets: Secrets,
    onProgress: (progress: Progress) => void,
    checkDisks?: InstallOptions['checkDisks'],
  ): Promise<Identity>;
}

/** Action to take when the installer has finished. */
export type Ending = 'reboot' | 'power-off' | 'shell';
