import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { guardSocket, isGuardRunning } from '@ryokan/server/cluster/fencing/guard.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { claimPidFile } from '@ryokan/server/host/process/pidfile.ts';
import { expect, onTestFinished, test } from 'vitest';
import { leaveHaAndStopGuests, shutdownGuests } from './shutdown-guests.ts';

test.each([
  ['stops the HA guard, and with it the watchdog, when the daemon is not running', false, ['fenced']],
  ['stops the HA guard without allowing a failover if the replicas cannot be marked', true, ['open']],
  ['stops the HA guard even if the cluster does not confirm that', true, ['open', 'fenced']],
])('%s', async (_title, isConfigDamaged, modes) => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-shutdown-')));
  mkdirSync(paths.run);
  if (isConfigDamaged) writeFileSync(paths.configDb, 'not a database');
  const requests: string[] = [];
  const guard = createServer((socket) =>
    socket.once('data', (request) => {
      if (String(request) === 'status\n') return socket.end('{"phase":"alive"}\n');
      if (String(request) === 'shutdown on\n') return socket.end('ok\n');
      requests.push(String(request));
      return socket.end(requests.length === modes.length ? 'ended\n' : 'the cluster does not answer\n');
    }),
  );
  onTestFinished(() => {
    guard.close();
    rmSync(paths.root, { recursive: true });
  });
  await new Promise<void>((resolve) => guard.listen(guardSocket(paths), resolve));
  claimPidFile(join(paths.run, 'guard.pid'), process.pid);

  expect(await shutdownGuests(['--data', paths.root])).toBe(0);
  expect(requests).toEqual(modes.map((mode) => `end ${mode}\n`));
  expect(isGuardRunning(paths)).toBe(false);
});

test.each([
  ['replicates once more after stopping the guests that HA has left running', [100], 'leave stop leave'],
  ['leaves HA only once if no guest is left', [], 'leave stop'],
])('%s', async (_title, guests, expected) => {
  const calls: string[] = [];
  await leaveHaAndStopGuests({
    leaveHa: async () => calls.push('leave') > 0,
    runningGuests: () => guests,
    stopGuests: async () => calls.push('stop'),
  });
  expect(calls.join(' ')).toBe(expected);
});
