/** Compiles the C programs. They parse input from guests and the network, some of them as root. */
import { readdirSync } from 'node:fs';
import { run } from '@ryokan/server/host/process/exec.ts';
import { inProject } from '../checkout.ts';

/** The flags of Debian 13's `dpkg-buildflags` with `hardening=+all`. Debian's gcc builds PIE by default. */
export const hardeningFlags = [
  ...['-D_FORTIFY_SOURCE=2', '-Wformat', '-Werror=format-security', '-Werror=implicit-function-declaration'],
  ...['-fstack-protector-strong', '-fstack-clash-protection', '-fcf-protection', '-Wl,-z,relro,-z,now'],
];

export interface NativeProgram {
  /** Name in dist/. */
  readonly file: string;
  /** Folders and files. */
  readonly sources: readonly string[];
  readonly linkFlags: readonly string[];
}

export const nativePrograms = {
  // Linked statically, so that it does not have to read any file while the rest of the system hangs.
  guard: { file: 'ryokan-guard', sources: ['packages/guard'], linkFlags: ['-static'] },
  // Linked statically, because it runs in containers whose image may have no C library.
  init: { file: 'ryokan-init', sources: ['packages/application-init'], linkFlags: ['-static'] },
  // Linked dynamically, so that security updates of the host's crypt(3) apply.
  helper: { file: 'ryokan-helper', sources: ['packages/native-helper'], linkFlags: ['-lcrypt'] },
  tunnel: { file: 'ryokan-tunnel', sources: ['packages/tunnel'], linkFlags: ['-lssl', '-lcrypto'] },
} satisfies Record<string, NativeProgram>;

/** Rejects with an `ExecError` that has gcc's messages. */
export async function compile(
  sources: readonly string[],
  flags: readonly string[],
  target: string,
): Promise<void> {
  const files = sources
    .flatMap((path) =>
      /\.[ch]$/.test(path) ? path : readdirSync(inProject(path)).map((name) => `${path}/${name}`),
    )
    .flatMap((path) => (path.endsWith('.c') ? inProject(path) : []));
  await run('gcc', ['-std=gnu23', '-O2', '-Wall', '-Wextra', '-o', target, ...files, ...flags]);
}
