/** Reads the state of an application's program from /proc. The process can exit at any moment. */
import { readFileSync } from 'node:fs';

function read(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'latin1');
  } catch {
    return '';
  }
}

export const processName = (pid: number): string => read(pid, 'comm').trim();

/** True for a zombie too, unless only the main thread has exited. */
export function hasExited(pid: number): boolean {
  const status = read(pid, 'status');
  return status === '' || (/^State:\s*Z/m.test(status) && /^Threads:\s*1$/m.test(status));
}

/** Returns the TCP ports on which any process in the network namespace of `pid` listens. */
export function listeningPortsOf(pid: number): number[] {
  const table = read(pid, 'net/tcp') + read(pid, 'net/tcp6');
  const ports = [...table.matchAll(/^ *\d+: \w+:(\w+) \S+ 0A /gm)].map(([, port = '']) =>
    Number.parseInt(port, 16),
  );
  return [...new Set(ports)];
}

export const isListening = (pid: number): boolean => listeningPortsOf(pid).length > 0;

/** Returns whether the process catches the signal, or has blocked it in order to wait for it. */
export function handlesSignal(pid: number, signal: number): boolean {
  const masks = [...read(pid, 'status').matchAll(/^Sig(?:Cgt|Blk):\s*([0-9a-f]+)$/gm)];
  if (masks.some(([, mask]) => (BigInt(`0x${mask}`) >> BigInt(signal - 1)) & 1n)) return true;
  // sigwait(3) lifts the block while it waits.
  return read(pid, 'wchan').includes('sigtimedwait');
}
