import { posix } from 'node:path';
import { describe, expect, test } from 'vitest';
import { checkImports } from './import-rules.ts';

const declared = {
  'packages/api': ['@sinclair/typebox'],
  'packages/server': ['ws', '@lydell/node-pty'],
  'packages/cli': ['yaml'],
  'packages/web': ['react'],
};

const brokenRule = (path: string, imported: string) =>
  checkImports([{ path, text: `import { x } from '${imported}';\n` }], declared)[0]?.rule;

describe('between packages', () => {
  const files = 'packages/server/src/host/files.ts';

  test.each([
    [
      'packages/cli/src/main.ts',
      '@ryokan/server/host/files.ts',
      'packages/cli may not import packages/server',
    ],
    [
      'packages/web/src/app.tsx',
      '@ryokan/server/host/files.ts',
      'packages/web may not import packages/server',
    ],
    ['packages/web/src/app.tsx', '@ryokan/cli/main.ts', 'packages/web may not import packages/cli'],
    ['packages/api/src/a.ts', '@ryokan/server/host/files.ts', 'packages/api may not import packages/server'],
    ['packages/api/src/a.test.ts', '../../server/src/a.ts', 'packages/api may not import packages/server'],
    [files, '@ryokan/admin/main.ts', 'packages/server may not import packages/admin'],
    [files, '../../../api/src/errors.ts', 'other packages are imported by name'],
    ['packages/admin/src/up.ts', '../../../scripts/build/build.ts', 'nothing from outside packages/'],
    ['packages/admin/src/up.ts', '@ryokan/server/guests/qemu/config.ts', 'specific to VMs'],
    ['packages/api/src/method.ts', 'node:fs', 'packages/api runs in browsers'],
    ['packages/web/src/app.tsx', 'node:path', 'packages/web runs in browsers'],
    [files, 'yaml', "'yaml' is not a dependency of packages/server"],
    [files, '@lydell/other/x.js', "'@lydell/other' is not a dependency of packages/server"],
    [files, './paths', 'relative imports include the file extension'],
  ])('%s may not import %s', (path, imported, rule) => {
    expect(brokenRule(path, imported)).toContain(rule);
  });

  test.each([
    ['packages/cli/src/main.ts', '@ryokan/api/errors.ts'],
    ['packages/cli/src/main.ts', 'node:fs'],
    ['packages/cli/src/main.ts', 'yaml'],
    ['packages/admin/src/up.ts', '@ryokan/server/host/files.ts'],
    ['packages/web/src/app.tsx', './style.css'],
    ['packages/web/vite.config.ts', '@vitejs/plugin-react'],
    ['packages/web/vite.config.ts', 'node:fs'],
    ['packages/api/src/a.test.ts', 'node:fs'],
    ['packages/api/src/schema/types.ts', '@sinclair/typebox'],
    [files, '@lydell/node-pty/lib/x.js'],
    ['packages/server/src/storage/testing/conformance-files.ts', 'vitest'],
    ['packages/server/src/guests/a.test.ts', '../../../../test/fixtures/qemu-command-line/cases.ts'],
    ['test/integration/a.test.ts', '../../packages/server/src/bin/worker.ts'],
    ['scripts/manage.ts', 'anything'],
  ])('%s may import %s', (path, imported) => {
    expect(brokenRule(path, imported)).toBeUndefined();
  });
});

describe('within the server', () => {
  const serverRule = (from: string, to: string) =>
    brokenRule(`packages/server/src/${from}`, `./${posix.relative(posix.dirname(from), to)}`);

  test.each([
    ['daemon/start.ts', 'bin/daemon.ts', 'nothing imports an entry point'],
    ['tasks/a.test.ts', 'bin/worker.ts', 'nothing imports an entry point'],
    ['util/a.ts', 'host/a.ts', 'util may not import host'],
    ['config-store/a.ts', 'cluster/a.ts', 'config-store may not import cluster'],
    ['tasks/a.ts', 'access/a.ts', 'tasks may not import access'],
    ['storage/a.ts', 'guests/core/a.ts', 'storage may not import guests'],
    ['guests/qemu/a.ts', 'replication/a.ts', 'guests may not import replication'],
    ['backup/a.ts', 'ha/a.ts', 'backup may not import ha'],
    ['backup/keep/a.ts', 'backup/take/a.ts', 'backup/keep/ may not import backup/take/'],
    ['status/a.ts', 'api/a.ts', 'status may not import api'],
    ['guests/core/a.ts', 'guests/drivers.ts', 'may not import the files directly in guests/'],
    ['gateway/http.ts', 'config-store/store.ts', 'the gateway is unprivileged'],
    ['bin/gateway.ts', 'tasks/a.ts', 'the gateway is unprivileged'],
    ['console/screen/a.ts', 'host/a.ts', 'console/screen runs in a sandbox'],
    ['storage/a.ts', 'storage/testing/memory-driver.ts', 'only tests import test code'],
    ['cluster/a.ts', 'cluster/a.test.ts', 'only tests import test code'],
    ['misc/a.ts', 'host/a.ts', "'misc' is not a module of the server"],
    ['host/a.ts', 'misc/a.ts', "'misc' is not a module of the server"],
    ['storage/a.ts', 'storage/drivers/dir/dir.ts', 'only storage/core/registry.ts and tests'],
    ['guests/core/a.ts', 'storage/drivers/dir/dir.ts', 'only storage/core/registry.ts and tests'],
    ['guests/qemu/a.ts', 'guests/lxc/a.ts', 'specific to containers'],
    ['guests/lxc/a.ts', 'guests/qemu/a.ts', 'specific to VMs'],
    ['guests/core/a.ts', 'guests/qemu/a.ts', 'specific to VMs'],
    ['ha/a.ts', 'guests/lxc/a.ts', 'specific to containers'],
    ['backup/run.ts', 'guests/qemu/a.ts', 'specific to VMs'],
    ['api/handlers/qemu/a.ts', 'guests/lxc/a.ts', 'specific to containers'],
  ])('%s may not import %s', (from, to, rule) => {
    expect(serverRule(from, to)).toContain(rule);
  });

  test.each([
    ['bin/daemon.ts', 'daemon/start.ts'],
    ['ha/a.ts', 'migration/a.ts'],
    ['migration/a.ts', 'replication/a.ts'],
    ['gateway/http.ts', 'api/request.ts'],
    ['guests/drivers.ts', 'guests/lxc/driver.ts'],
    ['backup/take/a.ts', 'backup/keep/a.ts'],
    ['backup/vm/a.ts', 'guests/qemu/a.ts'],
    ['migration/lxc/a.ts', 'guests/lxc/a.ts'],
    ['api/handlers/qemu/a.ts', 'guests/qemu/a.ts'],
    ['storage/core/registry.ts', 'storage/drivers/dir/dir.ts'],
    ['storage/drivers/btrfs/btrfs.ts', 'storage/drivers/dir/dir.ts'],
    ['storage/a.test.ts', 'storage/drivers/dir/dir.ts'],
    ['host/a.test.ts', 'cluster/a.ts'],
  ])('%s may import %s', (from, to) => {
    expect(serverRule(from, to)).toBeUndefined();
  });
});
