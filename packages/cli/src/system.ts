/**
 * Interface between commands and the operating system. main.ts provides the real implementation, and tests
 * provide fakes.
 */
import type { CliHelp, CliManifest } from './manifest.ts';
import type { Transport } from './transport.ts';

export interface HostCertificate {
  /** SHA-256 fingerprint in the form `AB:CD:…`. */
  readonly fingerprint: string;
  /** Whether the certificate is signed by a CA that this machine trusts. */
  readonly isTrusted: boolean;
}

export interface System {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly manifest: () => CliManifest;
  readonly help: () => CliHelp;
  /** Connects to the API of the node whose data directory is `dataDir`. */
  readonly connect: (dataDir: string) => Transport;
  /**
   * Returns the start time of the current remote login session, or undefined for a local login. See
   * commands/login.ts.
   */
  readonly remoteSessionStart: (dataDir: string) => number | undefined;
  /** Reads a small text file. Returns undefined if the file does not exist. */
  readonly readText: (path: string) => string | undefined;
  /** Reads all of standard input. */
  readonly readInput: () => Promise<Buffer>;
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
  readonly stdoutIsTerminal: boolean;
  readonly stderrIsTerminal: boolean;
  /** Terminal width in columns. Undefined if stdout is not a terminal. */
  readonly columns: number | undefined;
  /** Prompts for a secret without echo. Reads one line from stdin if it is not a terminal. */
  readonly askSecret: (prompt: string) => Promise<string>;
  /** Prompts for a line with echo. Undefined if stdin is not a terminal. */
  readonly askLine: ((prompt: string) => Promise<string>) | undefined;
  readonly hostCertificate: (hostname: string) => Promise<HostCertificate | undefined>;
  /** Calls `handler` on each Ctrl-C. Returns a function that removes the handler. */
  readonly onInterrupt: (handler: () => void) => () => void;
  /** Keeps the process running if the reader of stdout exits, so that the exit code is that of the command. */
  readonly ignoreClosedOutput?: () => void;
  readonly sleep: (milliseconds: number, signal?: AbortSignal) => Promise<void>;
}

/** Returns true if the locale uses UTF-8, in which case tables use box-drawing characters. */
export function isUtf8(env: System['env']): boolean {
  const locale = env.LC_ALL || env.LC_CTYPE || env.LANG || '';
  return /utf-?8/i.test(locale);
}
