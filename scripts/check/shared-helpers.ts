/** Rejects code that implements a shared helper again, such as the periodic timer or the process launcher. */
import { isTestCode, type SourceFile } from './imports.ts';

interface Rule {
  readonly appliesTo: (path: string) => boolean;
  readonly matches: (line: string, index: number, lines: readonly string[]) => boolean;
  readonly advice: string;
  /** Path prefixes. Those in the server are relative to its source folder. */
  readonly exceptions: readonly string[];
}

const serverFolder = 'packages/server/src/';
const isServerCode = (path: string) => path.startsWith(serverFolder) && !isTestCode(path);
const containing = (pattern: RegExp) => (line: string) => pattern.test(line);

/** The timing of this code is part of the fencing guarantees, so a change to a shared helper must not affect it. */
const fencing = [
  'cluster/fencing/',
  'ha/runtime/cluster-env.ts',
  'ha/runtime/loop.ts',
  'ha/runtime/protection.ts',
];

const rules: readonly Rule[] = [
  {
    appliesTo: isServerCode,
    matches: containing(/\bsetInterval\(/),
    advice: 'use every() from host/every.ts',
    // The release of a cluster lock has to wait for its last renewal without a time limit.
    exceptions: ['host/every.ts', 'cluster/cluster-lock.ts', ...fencing],
  },
  {
    appliesTo: isServerCode,
    matches: sleepsInLoop,
    advice: 'use waitUntil() or retryWhile() from util/wait-until.ts, or every() from host/every.ts',
    exceptions: [
      ...fencing,
      // Hedged requests and reconnection with jitter.
      'config-store/etcd/',
      'config-store/sqlite/store.ts',
      // The deadline of a trial is shared between processes, and its probes pause between sending and reading.
      'network/host/trial/ifupdown.ts',
      'network/host/trial/process.ts',
      'network/host/trial/reach.ts',
      // After an abort, the takeover needs one more attempt to learn its outcome.
      'migration/handover.ts',
      // These loops are part of a connection or a write, and their errors belong to it.
      'status/peers.ts',
      'host/native/write-back.ts',
    ],
  },
  {
    appliesTo: (path) => /^packages\/(?:server|admin)\//.test(path) && !isTestCode(path),
    matches: containing(/\bdetached: true/),
    advice: 'use launch() from host/process/launch.ts',
    // A command in a container needs its own session, but does not outlive its caller.
    exceptions: ['host/process/launch.ts', 'guests/lxc/lifecycle/attach.ts', ...fencing],
  },
  {
    appliesTo: isServerCode,
    matches: (line, index, lines) =>
      line.includes('locks.with(') &&
      /locks\.with\(\s*(?:guestLockName|`(?:qemu|lxc|\$\{[\w.]*type\})-\$)/.test(line + lines[index + 1]),
    advice: 'use withLockedGuest() or guestLock()',
    exceptions: ['guests/core/guest-lock.ts'],
  },
  {
    appliesTo: (path) => path.startsWith('packages/') && !isTestCode(path),
    matches: containing(/\/slowdown\.ts'/),
    advice: 'use deadline() from util/deadline.ts',
    exceptions: ['util/deadline.ts'],
  },
  {
    appliesTo: (path) => isTestCode(path) || path.endsWith('.test.ts'),
    matches: containing(/\sas (?:never(?! [a-z])|unknown as)\b/),
    advice: 'use testServices(), testTask() or partial() instead of a forced cast; see docs/contributing.md',
    exceptions: [
      'scripts/check/shared-helpers.test.ts',
      // This code runs in the browser but is compiled without the DOM types.
      'packages/web/test/browser-with-pages.ts',
      'packages/web/test/shots.ts',
      'packages/web/test/wizard-pages.ts',
      'test/browser/container.test.ts',
      'test/support/browser/',
      // This code patches Node.js or Vitest.
      'test/lab/inside/small-runner.ts',
      'test/stress/backup-model/faults/file-fault-preload.ts',
      'test/support/node/fault-preload.ts',
    ],
  },
];

/** Finds the enclosing blocks by their indentation. A pause between the items of a list is not polling. */
function sleepsInLoop(line: string, index: number, lines: readonly string[]): boolean {
  if (!/await (?:sleep\(|setTimeout\(|new Promise.*setTimeout\()/.test(line)) return false;
  let depth = Infinity;
  return lines
    .slice(0, index + 1)
    .reverse()
    .some((outer) => {
      const indentation = outer.search(/\S/);
      if (indentation < 0 || indentation >= depth || /^\s*\)/.test(outer)) return false;
      depth = indentation;
      return /^\s*(?:while \(|do \{|for \((?!const .* of ))/.test(outer);
    });
}

export function sharedHelperProblems(files: readonly SourceFile[]): string[] {
  return files.flatMap(({ path, text }) => {
    const isExempt = (prefix: string) => path.replace(serverFolder, '').startsWith(prefix);
    const lines = text.split('\n').map((line) => (/^\s*(?:\/\/|\/?\*)/.test(line) ? '' : line));
    return rules
      .filter(({ appliesTo, exceptions }) => appliesTo(path) && !exceptions.some(isExempt))
      .flatMap(({ matches, advice }) =>
        lines.flatMap((line, index) =>
          matches(line, index, lines) ? `${path}:${index + 1}: ${advice}` : [],
        ),
      );
  });
}
