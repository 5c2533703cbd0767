import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { claimPidFile } from '../../host/process/pidfile.ts';
import { testServices } from '../../node/testing/services.ts';
import { vmRunFiles } from './vm-run-files.ts';

test('provides the PID file of a running VM, but not of one that has exited', async () => {
  const root = mkdtempSync(join(tmpdir(), 'ryokan-host-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  claimPidFile(join(root, '100.pid'));
  writeFileSync(join(root, '101.pid'), `${process.pid} 1\n`);
  const paths = { ...dataPaths('/var/lib/ryokan'), qemuRun: root };
  await vmRunFiles(root).run(testServices({ paths }), { isUpgrade: true });
  expect(readdirSync(join(root, 'run/qemu-server'))).toEqual(['100.pid']);
});
