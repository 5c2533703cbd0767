/** The real `LiveSystem`. */
import { Resolver } from 'node:dns/promises';
import { appendFileSync, existsSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import { errorCode } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { type Keyboard, xkbSettings } from '../answer/keyboards.ts';
import { install } from '../install/install.ts';
import type { Run } from '../install/machine.ts';
import { probeInventory } from '../inventory/probe.ts';
import { probeNetwork } from '../inventory/probe-network.ts';
import { readUdev } from '../inventory/udev.ts';
import { type AnswerServer, type LiveSystem, logFile } from './live-system.ts';
import { findMedia, mountUnchanged } from './media.ts';
import { requestLease, useAddress } from './network.ts';
import { sendTestAlert } from './test-alert.ts';

export const mediumFolder = '/run/live/medium';

function log(line: string): void {
  try {
    appendFileSync(logFile, `${new Date().toISOString().slice(11, 19)} ${line}\n`, { mode: 0o600 });
  } catch {
    // The log is in memory. If that is full, the installation can still succeed.
  }
}

const loggedRun: Run = (program, args, options) => {
  log(`$ ${[program, ...args].join(' ')}`);
  return run(program, args, { onLine: log, ...options });
};

async function lookUpText(name: string): Promise<string | undefined> {
  try {
    // The default resolver has read resolv.conf before DHCP wrote it.
    return (await new Resolver().resolveTxt(name))[0]?.join('');
  } catch (error) {
    if (['ENOTFOUND', 'ENODATA'].includes(errorCode(error))) return undefined;
    throw error;
  }
}

/** The file system stays mounted, which keeps its disk from becoming a target. */
async function mountLabel(label: string): Promise<string | undefined> {
  const { stdout } = await run('lsblk', ['--json', '--list', '--output', 'PATH,LABEL']);
  const { blockdevices } = JSON.parse(stdout) as {
    blockdevices: Array<{ path: string; label: string | null }>;
  };
  // FAT labels are often in upper case.
  const matches = blockdevices.filter((device) => device.label?.toLowerCase() === label.toLowerCase());
  const [device, ...others] = new Set(matches.map(({ path }) => path));
  if (device === undefined) return undefined;
  if (others.length > 0)
    throw new Error(
      `several devices have the label '${label}': ${[device, ...others].join(', ')}. Keep only one`,
    );
  const folder = await mkdtemp('/run/ryokan-answer-');
  await mountUnchanged(loggedRun, device, folder);
  return folder;
}

/** `isVirtualConsole` is false on a serial line, where the user's terminal has its own keyboard layout. */
export function bootedSystem(isVirtualConsole: boolean): LiveSystem {
  let lease: Promise<AnswerServer> | undefined;
  let activeKeyboard: Keyboard = 'en-us';
  return {
    mediumFolder,
    log,
    say(line) {
      log(line);
      process.stdout.write(`${line.replace(/[^\P{Cc}\n]/gu, ' ')}\n`);
    },
    sleep,
    probe: () => probeInventory(),
    probeNetwork: async () => probeNetwork(await readUdev()),
    requestLease() {
      lease ??= requestLease(loggedRun).catch((error: unknown) => {
        log(`DHCP failed: ${messageOf(error)}`);
        return {};
      });
      return lease;
    },
    useAddress: (network) => useAddress(loggedRun, network),
    lookUpText,
    findMedia: () => findMedia(run),
    mountLabel,
    async setKeyboard(keyboard) {
      if (!isVirtualConsole || keyboard === activeKeyboard) return;
      const { layout, variant, option } = xkbSettings(keyboard);
      const options = [
        '-compact',
        '-model',
        'pc105',
        '-layout',
        layout,
        ...(variant ? ['-variant', variant] : []),
        ...(option ? ['-option', option] : []),
      ];
      const { stdout } = await run('ckbcomp', options);
      await loggedRun('loadkeys', ['--unicode', '--console', '/dev/tty0', '-'], { input: stdout });
      activeKeyboard = keyboard;
    },
    sendTestAlert,
    install: (plan, secrets, onProgress, checkDisks) =>
      install(plan, secrets, onProgress, { log, checkDisks }),
  };
}

export const hasInstallerMedium = (): boolean => existsSync(`${mediumFolder}/live/filesystem.squashfs`);
