/** Detects the exit of a running VM's helper processes by watching their FIFOs (see helper-process.ts). */

import { closeSync, constants, existsSync, openSync, readdirSync, readSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { livenessFifoPath } from './helper-process.ts';
import { tpmFiles } from './tpm-process.ts';

/**
 * Calls `onEnd` with an actionable message for each of the VM's helpers that exits or has already exited.
 * Returns a function that stops watching. The TPM's image server can be restarted, which monitor/tpm-servers.ts does.
 */
export function watchHelpers(paths: DataPaths, vmid: number, onEnd: (problem: AnyText) => void): () => void {
  const { qemuRun } = paths;
  const pattern = new RegExp(`^${vmid}\\.(tpm|vfs\\d+)-life$`);
  const watches = readdirSync(qemuRun).flatMap((name) => {
    const helper = pattern.exec(name)?.[1];
    return helper === undefined ? [] : [watchFifo(join(qemuRun, name), () => onEnd(problemText(helper)))];
  });
  const tpmExport = livenessFifoPath(tpmFiles(paths, vmid).fuse.socket);
  if (existsSync(tpmExport)) watches.push(watchFifo(tpmExport, () => onEnd(tpmExportEnded)));
  return () => {
    for (const unwatch of watches) unwatch();
  };
}

/**
 * Calls `onEnd` when the FIFO reaches EOF. No data is ever written to it. Returns a function that stops
 * watching.
 */
function watchFifo(path: string, onEnd: () => void): () => void {
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  // The kernel notifies the reader when the last writer closes the FIFO. There is no notification if the
  // writer closed the FIFO before the reader opened it, so check once now.
  if (hasEnded(fd)) {
    closeSync(fd);
    const soon = setImmediate(onEnd);
    return () => clearImmediate(soon);
  }
  const fifo = new Socket({ fd, readable: true, writable: false });
  fifo
    .on('error', () => {})
    .once('end', onEnd)
    .resume();
  return () => fifo.removeAllListeners('end').destroy();
}

function hasEnded(fd: number): boolean {
  try {
    return readSync(fd, Buffer.alloc(1)) === 0;
  } catch {
    // EAGAIN means that a writer still has the FIFO open.
    return false;
  }
}

const tpmExportEnded = msg`[qemu.tpmExportEnded] tpmstate0: the FUSE export of the TPM state has ended, so the TPM cannot save changes. Stop and start the guest; the TPM state is kept`;

function problemText(helper: string): Text {
  if (helper === 'tpm') {
    // QEMU exits if it has to reset a TPM that does not respond.
    return msg`[qemu.tpmEnded] tpmstate0: the TPM emulator (swtpm) has ended. The guest has no working TPM and will stop at its next reset. Stop and start the guest; the TPM state is kept`;
  }
  const key = helper.replace('vfs', 'virtiofs');
  return msg`[qemu.virtiofsEnded] ${key}: the file server (virtiofsd) has ended. The guest cannot access the directory. Stop and start the guest`;
}
