/** Verifies OpenPGP signatures with gpgv, which accepts a signature only if its key is in the keyring. */
import { ExecError, run } from '../../../host/process/exec.ts';
import { sandboxed } from '../../../host/process/sandbox.ts';

interface SignedFile {
  readonly file: string;
  /** Path of a detached signature. Omit it if the file is signed inline. */
  readonly signature?: string | undefined;
  readonly keyring: string;
}

/** `problem` is set unless the signature is valid. `text` is the part of the file that an inline signature covers. */
export async function checkSignature({
  file,
  signature,
  keyring,
}: SignedFile): Promise<{ text: string; problem?: string }> {
  const read = { '/file': file, '/keyring': keyring, ...(signature ? { '/signature': signature } : {}) };
  const args = [
    '--homedir',
    '/tmp',
    '--keyring',
    '/keyring',
    ...(signature ? ['/signature'] : ['--output', '-']),
    '/file',
  ];
  const command = await sandboxed({ read, cpu: 300 }, '/usr/bin/gpgv', args);
  try {
    return { text: (await run(command.program, command.args, { timeout: 600_000 })).stdout };
  } catch (error) {
    if (!(error instanceof ExecError)) throw error;
    const lastLine = error.stderr.trim().split('\n').at(-1) ?? '';
    return { text: '', problem: lastLine.replace(/^gpgv: /, '') };
  }
}
