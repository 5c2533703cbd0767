/** Replaces `ceph` and the disk tools with scripts for the duration of one unit test. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';

/** The outputs of each program by a part of its arguments. The first match wins, and an object becomes JSON. */
export type FakePrograms = Record<string, Record<string, string | object | Error>>;

/** A call fails if its output is an error or if nothing matches. */
export function fakePrograms(programs: FakePrograms): void {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-ceph-'));
  for (const [name, outputs] of Object.entries(programs)) {
    const cases = Object.entries(outputs).map(([part, output]) => {
      const isError = output instanceof Error;
      const text = isError ? output.message : typeof output === 'string' ? output : JSON.stringify(output);
      return `*'${part}'*) cat <<'END'\n${text}\nEND\nexit ${isError ? 16 : 0};;`;
    });
    writeFileSync(join(folder, name), `#!/bin/sh\ncase "$*" in\n${cases.join('\n')}\nesac\nexit 1\n`, {
      mode: 0o755,
    });
  }
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
}
