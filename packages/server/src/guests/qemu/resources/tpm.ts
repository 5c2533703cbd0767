/**
 * Runs a VM's TPM emulator. Each start launches one swtpm process as the account that VMs run as. The TPM
 * state persists across restarts in the tpmstate0 volume, in swtpm's linear file format. QEMU connects
 * through a socket in the run directory.
 */

import { closeSync, existsSync, mkdirSync, openSync, readSync, rmSync } from 'node:fs';
import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { tpmstateFields } from '@ryokan/api/schema/qemu-drive.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir, writeFileAtomic } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { deadline } from '../../../util/deadline.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { optionOf } from '../config.ts';
import { parseDrive } from '../drive-value.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { startHelper } from './helper-start.ts';
import type { VmStartContext } from './start-context.ts';
import { exportTpmState, tpmError } from './tpm-export.ts';
import { stopTpm, swtpmProgram, tpmFiles } from './tpm-process.ts';

const setupProgram = '/usr/bin/swtpm_setup';
/** Timeout for initializing a new TPM state, which takes 1.5 s on an idle machine. */
const setupTimeout = deadline(60_000, 'progress');
/** Magic bytes at the start of an initialized state volume (SWTPM_NVSTORE_LINEAR_MAGIC, little-endian). */
const stateMagic = 'nilmptws';

export function assertTpmInstalled(): void {
  for (const program of [swtpmProgram, setupProgram]) {
    if (!existsSync(program))
      throw tpmError(`'${program}' is missing; install the Debian packages swtpm and swtpm-tools`);
  }
}

/** Starts swtpm if the VM has a TPM. A new state volume is first initialized with keys and certificates. */
export async function tpm(start: VmStartContext): Promise<Partial<QemuHost>> {
  const { services, vmid, config } = start;
  if (config.tpmstate0 === undefined) return {};
  assertTpmInstalled();
  // Files that a crash of the node has left must not be mistaken for the state.
  await stopTpm(services.paths, vmid);
  await ensureDir(tpmFiles(services.paths, vmid).folder, { mode: 0o711, owner: { uid: 0, gid: 0 } });
  const volid = parseDrive('tpmstate0', config.tpmstate0).file;
  const state =
    (await tpmStatePath(start, config.tpmstate0)) ??
    (await exportTpmState({ services, vmid, volid }, start.isIncoming === true));
  const version = optionOf(config, 'tpmstate0', tpmstateFields)?.version ?? 'v1.2';
  // An incoming migration brings its own TPM state.
  if (!start.isIncoming && isNew(state)) await manufacture(start, state, version);
  await launch(start, state, version);
  return { tpmSocket: qemuRunPaths(services.paths, vmid).tpm };
}

/** Returns the file or block device with the state, or undefined if swtpm cannot use the volume directly. */
export async function tpmStatePath(
  { services }: Pick<VmStartContext, 'services'>,
  text: string,
): Promise<string | undefined> {
  const { file } = parseDrive('tpmstate0', text);
  const { format } = await services.storage.info(file);
  if (format === 'luks')
    throw tpmError(msg`[qemu.tpmEncrypted] '${file}' is encrypted. Use the format raw or qcow2`);
  if (format !== 'raw') return undefined;
  const { storage, name } = parseVolumeId(file);
  const device = await (await services.storage.driver(storage)).mapDevice?.(name, 'required');
  const { driver, filename } = device ?? (await services.storage.blockSource(file));
  if ((driver !== 'file' && driver !== 'host_device') || typeof filename !== 'string') return undefined;
  // swtpm separates options with commas and has no way to escape them.
  return filename.includes(',') ? undefined : filename;
}

function isNew(path: string): boolean {
  const file = openSync(path, 'r');
  try {
    const head = Buffer.alloc(stateMagic.length);
    readSync(file, head, 0, head.length, 0);
    return head.toString('latin1') !== stateMagic;
  } finally {
    closeSync(file);
  }
}

/**
 * Provisions a new TPM with an endorsement key and certificates, as a manufacturer would. The node's own CA
 * signs the certificates.
 */
async function manufacture(start: VmStartContext, state: string, version: string): Promise<void> {
  const { services, vmid, context } = start;
  const config = await writeSetupConfig(services.paths);
  // swtpm_setup deletes and recreates a regular file, so it must not work on the volume.
  const { fresh } = tpmFiles(services.paths, vmid);
  context.log(msg`[qemu.tpmNew] tpmstate0: initializing a new TPM state with its own keys`);
  await run(
    setupProgram,
    [
      ...['--tpmstate', `file://${fresh}`, '--config', config, '--runas', 'root', '--not-overwrite'],
      ...['--createek', '--create-ek-cert', '--create-platform-cert', '--lock-nvram'],
      ...(version === 'v2.0' ? ['--tpm2', '--ecc'] : []),
    ],
    { timeout: setupTimeout, signal: context.signal },
  ).catch((cause: Error) => {
    throw tpmError(`its state could not be made: ${cause.message}`, cause);
  });
  const content = await readFile(fresh);
  const volume = await open(state, 'r+');
  try {
    // The magic comes last, so that an interrupted write leaves a state that is still new.
    await volume.writeFile(Buffer.from(content).fill(0, 0, stateMagic.length));
    await volume.datasync();
    await volume.write(content, 0, stateMagic.length, 0);
    await volume.datasync();
  } finally {
    await volume.close();
  }
  rmSync(fresh);
}

/**
 * Writes the swtpm_setup config, which uses a CA in the node's pki directory, and returns its path. Debian's
 * default CA belongs to another user and is shared by all programs on the host. The CA keys are generated on
 * first use.
 */
async function writeSetupConfig(paths: DataPaths): Promise<string> {
  const folder = join(paths.pki, 'tpm');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const file = (name: string) => join(folder, name);
  const texts: Record<string, Record<string, string>> = {
    'setup.conf': {
      create_certs_tool: '/usr/bin/swtpm_localca',
      create_certs_tool_config: file('authority.conf'),
      create_certs_tool_options: file('authority.options'),
      active_pcr_banks: 'sha256',
    },
    'authority.conf': {
      statedir: folder,
      signingkey: file('signing-key.pem'),
      issuercert: file('issuer-certificate.pem'),
      certserial: file('serial'),
    },
  };
  for (const [name, values] of Object.entries(texts)) {
    const lines = Object.entries(values).map(([key, value]) => `${key} = ${value}\n`);
    await writeFileAtomic(file(name), lines.join(''));
  }
  const options = '--platform-manufacturer Ryokan\n--platform-version 1\n--platform-model QEMU\n';
  await writeFileAtomic(file('authority.options'), options);
  return file('setup.conf');
}

async function launch(start: VmStartContext, state: string, version: string): Promise<void> {
  const { tpm: socket, tpmPid } = qemuRunPaths(start.services.paths, start.vmid);
  await startHelper(start, {
    program: swtpmProgram,
    socket,
    pidFile: tpmPid,
    confinedTo: [['write', state]],
    failure: tpmError,
    args: [
      ...['socket', ...(version === 'v2.0' ? ['--tpm2'] : [])],
      ...['--tpmstate', `backend-uri=file://${state}`, '--ctrl', `type=unixio,path=${socket},mode=0600`],
      // Exit when QEMU closes its connection.
      ...['--terminate', '--log', 'fd=1,level=1,prefix=swtpm'],
    ],
  });
}
