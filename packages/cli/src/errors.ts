/** CLI error types and their exit codes. */

/**
 * Exit codes:
 * - 0: success, including success with warnings
 * - 255: the API rejected the request or the task failed, as scripts written for Proxmox VE expect
 * - 2: usage error, and no request was sent
 * - 1: the node is unreachable, or the command failed locally
 * - 130: the user pressed Ctrl-C and the task is still running
 */
export const exitCode = { ok: 0, local: 1, usage: 2, refused: 255, interrupted: 130 } as const;

/** The command line is invalid. `command` is the command name, which is used to print its synopsis. */
export class UsageError extends Error {
  readonly command: string | undefined;
  constructor(message: string, command?: string) {
    super(message);
    this.name = 'UsageError';
    this.command = command;
  }
}

/** The API returned an error response. */
export class ApiError extends Error {
  readonly status: number;
  /** Error messages, keyed by parameter name. */
  readonly errors: Readonly<Record<string, string>>;
  constructor(status: number, message: string, errors: Readonly<Record<string, string>> = {}) {
    super(message);
    this.name = 'ApiError';
    this.status = status;
    this.errors = errors;
  }
}

/** The daemon is unreachable, or the command failed on the client side. */
export class LocalError extends Error {
  constructor(message: string, options: { cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'LocalError';
  }
}

export function exitCodeOf(error: unknown): number {
  if (error instanceof UsageError) return exitCode.usage;
  return error instanceof ApiError ? exitCode.refused : exitCode.local;
}

/** Formats an error for stderr: the message, followed by one line per invalid parameter. */
export function errorText(error: unknown): string {
  if (!(error instanceof Error)) return `${String(error)}\n`;
  const lines = [error.message.trimEnd()];
  if (error instanceof ApiError) {
    for (const [name, text] of Object.entries(error.errors)) {
      lines.push(`${name}: ${text.trimEnd().replaceAll('\n', '\n  ')}`);
    }
  }
  return `${lines.join('\n')}\n`;
}
