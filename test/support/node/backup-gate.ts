/** Holds a backup at a known point, so that a test can act during the backup however slow the machine is. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from './wait.ts';

/**
 * Creates a hook script in `parent`, which every node must see. A backup with this script waits at its first running
 * guest, which is locked by then, until `open` is called.
 */
export function backupGate(parent: string) {
  const script = join(mkdtempSync(join(parent, 'gate-')), 'hook');
  const text = [
    '#!/bin/sh',
    '[ "$1" = pre-stop ] || exit 0',
    'touch "$GATE.reached"',
    'while [ -e "$GATE.closed" ]; do sleep 0.2; done',
  ];
  writeFileSync(script, `${text.join('\n').replaceAll('$GATE', script)}\n`, { mode: 0o755 });
  writeFileSync(`${script}.closed`, '');
  return {
    script,
    reached: () => waitFor(() => existsSync(`${script}.reached`), { timeout: 90, what: 'the backup' }),
    open: () => rmSync(`${script}.closed`),
  };
}
