/**
 * Sets root's password and SSH keys in a new container, and gives it a unique machine ID and its own keys.
 */
import { mkdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { cryptPassword } from '../../../host/crypt-password.ts';
import { run } from '../../../host/process/exec.ts';
import { ownStagingPath } from '../../../storage/sources/uploads/staging.ts';
import { shortName } from './names.ts';
import type { SetUpOptions } from './options.ts';
import type { SetupFiles } from './setup-files.ts';

export async function setUpLogin(files: SetupFiles, options: SetUpOptions): Promise<void> {
  if (options.password !== undefined)
    await setRootPassword(files, options.password, options.origin === undefined);
  if (options.sshKeys !== undefined) addSshKeys(files, options.sshKeys);
  if (!options.origin) return;
  clearMachineId(files);
  await renewHostKeys(files, shortName(options.config), options.scratchFolder);
  await renewSnakeoilKey(files, shortName(options.config));
  if (options.origin === 'new' && !hasLogin(files)) options.onNoLogin?.();
}

/** Returns whether root can log in, either with an unlocked password (shadow(5)) or with an SSH key. */
function hasLogin(files: SetupFiles): boolean {
  const hash = /^root:([^:\n]*)/m.exec(files.tree.read('/etc/shadow') ?? '')?.[1];
  const keys = files.tree.read(`${rootHome(files)}/.ssh/authorized_keys`) ?? '';
  return (hash !== undefined && !/^[*!]/.test(hash)) || /^[^#\s]/m.test(keys);
}

/** Sets root's password hash and last-change date in /etc/shadow. See shadow(5). */
async function setRootPassword(files: SetupFiles, password: string, isReplacement: boolean): Promise<void> {
  if (/[\n\0]/.test(password))
    throw new ParameterError({
      password: msg`[lxc.passwordLineBreak] the password must not contain a line break`,
    });
  // The caller relies on the old password being gone.
  if (isReplacement && files.isIgnored('/etc/shadow'))
    throw new RyokanError(
      'state',
      msg`[lxc.shadowIgnored] the password of root was not replaced, because /etc/shadow is marked with '.pve-ignore.shadow' or managed by Nix. Change it inside the container`,
    );
  const hash = await cryptPassword(password);
  const today = String(Math.floor(Date.now() / 86_400_000));
  const change = (text: string): string => {
    const line = /^root:.*$/m.exec(text)?.[0];
    if (line === undefined) return `root:${hash}:${today}:0:99999:7:::\n${text}`;
    const [name, , , ...rest] = line.split(':');
    return text.replace(line, () => [name, hash, today, ...rest].join(':'));
  };
  files.edit('/etc/shadow', change, { mode: 0o640 });
}

/** Returns root's home directory from passwd(5), because it is not always /root. */
function rootHome(files: SetupFiles): string {
  const home = /^root:(?:[^:\n]*:){4}([^:\n]*)/m.exec(files.tree.read('/etc/passwd') ?? '')?.[1];
  return home?.startsWith('/') ? resolve(home) : '/root';
}

/** Appends the keys that are not already in root's authorized_keys. See sshd(8). */
function addSshKeys(files: SetupFiles, keys: string): void {
  const wanted = keys.split('\n').map((line) => line.trim());
  const home = rootHome(files);
  files.tree.makeFolder(home, 0o700);
  files.tree.makeFolder(`${home}/.ssh`, 0o700);
  const change = (text: string): string => {
    const present = new Set(text.split('\n').map((line) => line.trim()));
    const missing = wanted.filter((line) => line !== '' && !present.has(line));
    const start = text === '' || text.endsWith('\n') ? text : `${text}\n`;
    return start + missing.map((line) => `${line}\n`).join('');
  };
  files.edit(`${home}/.ssh/authorized_keys`, change, { mode: 0o600 });
}

/**
 * Empties /etc/machine-id so that systemd generates a new ID at the next boot (machine-id(5)). D-Bus then
 * uses the same ID.
 */
function clearMachineId(files: SetupFiles): void {
  if (files.tree.read('/etc/machine-id')) files.write('/etc/machine-id', '');
  if (files.tree.kind('/var/lib/dbus/machine-id', false) === 'file') files.remove('/var/lib/dbus/machine-id');
}

const keyPath = (type: string) => `/etc/ssh/ssh_host_${type}_key`;
const keyTypes = ['rsa', 'ecdsa', 'ed25519'] as const;
/**
 * Host key types for a system that has no keys. RSA is omitted because it is not needed and takes longer to
 * generate than the entire rest of the setup.
 */
const newKeyTypes = ['ecdsa', 'ed25519'] as const;

/**
 * Generates new SSH host keys. Keys shipped in a template are known to everyone who has the template, and
 * sshd does not start without any.
 */
async function renewHostKeys(files: SetupFiles, name: string, scratchFolder = tmpdir()): Promise<void> {
  const present = keyTypes.filter((type) => files.has(keyPath(type)));
  const wanted = present.length > 0 || !files.has('/usr/sbin/sshd') ? present : newKeyTypes;
  if (wanted.length === 0) return;
  const folder = ownStagingPath(scratchFolder);
  await mkdir(folder, { mode: 0o700 });
  try {
    const keygens = wanted.map((type) =>
      run('/usr/bin/ssh-keygen', [
        '-q',
        '-t',
        type,
        '-N',
        '',
        '-C',
        `root@${name}`,
        '-f',
        join(folder, type),
      ]),
    );
    await Promise.all(keygens);
    for (const type of wanted) {
      const file = join(folder, type);
      files.write(keyPath(type), await readFile(file, 'utf8'), { mode: 0o600 });
      files.write(`${keyPath(type)}.pub`, await readFile(`${file}.pub`, 'utf8'));
    }
  } finally {
    await rm(folder, { recursive: true });
  }
}

/**
 * Replaces the self-signed certificate of Debian's package ssl-cert, whose key is known to everyone who has the
 * template. Postfix, PostgreSQL and web servers use it by default.
 */
async function renewSnakeoilKey(files: SetupFiles, name: string): Promise<void> {
  const keyFile = '/etc/ssl/private/ssl-cert-snakeoil.key';
  if (!files.has(keyFile) || files.isIgnored(keyFile)) return;
  const { stdout } = await run('openssl', [
    ...['req', '-x509', '-newkey', 'rsa:2048', '-noenc', '-days', '3650', '-keyout', '-', '-out', '-'],
    ...[
      '-subj',
      `/CN=${name}`,
      '-addext',
      `subjectAltName=DNS:${name}`,
      '-addext',
      'basicConstraints=CA:FALSE',
    ],
  ]);
  const start = stdout.indexOf('-----BEGIN CERTIFICATE-----');
  files.write(keyFile, stdout.slice(0, start), { mode: 0o640 });
  files.write('/etc/ssl/certs/ssl-cert-snakeoil.pem', stdout.slice(start));
}
