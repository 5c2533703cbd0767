import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it, onTestFinished, vi } from 'vitest';
import * as units from '../daemons/units.ts';
import { managedNode } from '../testing/ceph-testbed.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import * as version from '../version.ts';
import { describeDaemons } from './local-state.ts';

it('reports a manager as outdated while it runs a replaced program of the same version', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-ceph-'));
  const program = join(folder, 'ceph-mgr');
  for (const path of [program, `${program}.new`]) copyFileSync('/bin/sleep', path);
  const child = spawn(program, ['60']);
  onTestFinished(() => {
    child.kill();
    vi.restoreAllMocks();
    rmSync(folder, { recursive: true });
  });
  await once(child, 'spawn');
  fakePrograms({ ceph: { version: { version: '18.2.7' } } });
  vi.spyOn(version, 'programPath').mockReturnValue(program);
  vi.spyOn(version, 'installedCephVersion').mockResolvedValue(partial({ version: '18.2.7' }));
  vi.spyOn(units, 'localDaemons').mockReturnValue([{ type: 'mgr', id: 'respawned' }]);
  vi.spyOn(units, 'daemonState').mockResolvedValue({ running: true, enabled: true });
  const node = await managedNode();
  expect(await describeDaemons(node, { versions: true })).toMatchObject([{ outdated: 0 }]);
  renameSync(`${program}.new`, program);
  expect(await describeDaemons(node, { versions: true })).toMatchObject([{ outdated: 1 }]);
});
