/** How a driver runs a command inside a guest. Other code calls `runInGuest` (guests/exec/run.ts). */
import type { GuestServices } from '../core/guest-services.ts';

export type OutputStream = 'stdout' | 'stderr';

/** How a command starts. A VM supports only `env`. */
export interface CommandSettings {
  /** `NAME=value` pairs to add. They can appear in process lists, so pass secrets as input. */
  readonly env?: readonly string[] | undefined;
  /** In an application, runs the command as the user of its program instead of as root. */
  readonly asProgram?: boolean | undefined;
  /** In an application, runs the command as an applet of the node's BusyBox. For images that have no shell. */
  readonly usesBusybox?: boolean | undefined;
}

export interface GuestCommand extends CommandSettings {
  /** The program and its arguments. No shell is involved. */
  readonly argv: readonly string[];
  readonly input?: string | AsyncIterable<Buffer> | undefined;
  /** The input is typed by a user. A guest that cannot stream runs the command without it. */
  readonly isInteractive?: boolean | undefined;
  /** File descriptors that replace `input` or the calls of `onOutput`. The caller closes them. Containers only. */
  readonly files?: { readonly stdin?: number; readonly stdout?: number } | undefined;
  /** The returned promise applies backpressure. */
  readonly onOutput: (bytes: Buffer, stream: OutputStream) => void | Promise<void>;
  /** If false, the output may arrive only at the end, which costs a VM less. */
  readonly isStreamed: boolean;
  /** Kills the command. */
  readonly signal: AbortSignal;
}

/** A program of the node that runs a command in a guest. */
export interface AttachProgram {
  readonly program: string;
  readonly args: readonly string[];
  /** Must be called when the program has exited. */
  release(): void;
}

export interface CommandRunner {
  /** Throws 'state' if the guest cannot run a command now. */
  assertReady(services: GuestServices, vmid: number): void;
  /** Resolves with the exit code: 127 if the program does not exist, and 128 plus the number of a signal. */
  run(services: GuestServices, vmid: number, command: GuestCommand): Promise<number>;
  /** Prepares a command for a pseudoterminal. Containers only. */
  attach?(
    services: GuestServices,
    vmid: number,
    argv: readonly string[],
    settings: CommandSettings,
  ): AttachProgram;
}

/** A command gets this long after SIGTERM, and then SIGKILL. */
export const commandKillDelaySeconds = 2;
export const notFoundExitCode = 127;
/** Shells add this to the number of the signal that has ended a program. */
export const signalExitCodeBase = 128;
