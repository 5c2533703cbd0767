/** Tests what `./ryokan down` and `shutdown-guests` do with running guests. */
import { expect, test } from 'vitest';
import { command, newData, upArgs, useDataFolders } from '../../support/node/ryokan-command.ts';

useDataFolders();

test('down leaves guests running and reports them, while down --guests shuts them down first', async () => {
  const data = newData();
  const nodeStatus = async () =>
    JSON.parse((await command(['status', '--data', data, '--output-format', 'json'])).stdout);
  await command([...(await upArgs(data)), '--detach']);
  const created = await command(['qm', 'create', '100', '--memory', '32', '--data', data]);
  expect(created.code, created.stderr).toBe(0);
  const start = await command(['qm', 'start', '100', '--data', data]);
  expect(start.code, start.stderr).toBe(0);
  expect(await nodeStatus()).toMatchObject({ running: true, guests: 1 });
  const nobody = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'];
  const seen = await command(['status', '--data', data], {}, nobody);
  expect(seen).toMatchObject({ code: 0, stdout: expect.stringContaining('only root can see them') });

  const down = await command(['down', '--data', data]);
  expect(down.stdout).toContain('1 guest goes on running (100)');
  expect(await nodeStatus()).toMatchObject({ running: false, guests: 1 });
  const refusedDown = await command(['down', '--data', data, '--guests']);
  expect(refusedDown.code).toBe(1);
  expect(refusedDown.stderr).toContain("guests run (100), but the node does not; start it with 'ryokan up'");

  await command(['up', '--data', data, '--detach']);
  expect((await command(['qm', 'status', '100', '--data', data])).stdout).toContain('running');
  const end = await command(['down', '--data', data, '--guests', '--timeout', '1']);
  expect(end.code, end.stderr).toBe(0);
  expect(end.stdout).not.toContain('running');
  expect(await nodeStatus()).toMatchObject({ running: false, guests: 0 });
});

test('shutdown-guests, which systemd runs before a reboot, shuts down the running guests', async () => {
  const data = newData();
  await command([...(await upArgs(data)), '--detach']);
  await command(['qm', 'create', '100', '--memory', '32', '--startup', 'down=1', '--data', data]);
  const start = await command(['qm', 'start', '100', '--data', data]);
  expect(start.code, start.stderr).toBe(0);

  const shutdown = await command(['shutdown-guests', '--data', data]);
  expect(shutdown.code, shutdown.stderr).toBe(0);
  expect((await command(['qm', 'status', '100', '--data', data])).stdout).toContain('stopped');
});

test('shutdown-guests starts a stopped node for the duration of the shutdown', async () => {
  const data = newData();
  await command([...(await upArgs(data)), '--detach']);
  await command(['qm', 'create', '100', '--memory', '32', '--startup', 'down=1', '--data', data]);
  expect((await command(['qm', 'start', '100', '--data', data])).code).toBe(0);
  await command(['down', '--data', data]);

  const shutdown = await command(['shutdown-guests', '--data', data]);
  expect(shutdown.code, shutdown.stderr).toBe(0);
  const { stdout } = await command(['status', '--data', data, '--output-format', 'json']);
  expect(JSON.parse(stdout)).toMatchObject({ running: false, guests: 0 });
});
