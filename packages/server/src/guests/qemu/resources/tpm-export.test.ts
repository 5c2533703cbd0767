/** Tests swtpm on an exported image, without QEMU. Each initialization of the TPM is made to write to the image. */

import { existsSync } from 'node:fs';
import { chmod, mkdir, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { ensureDir } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { readPidFile } from '../../../host/process/pidfile.ts';
import { killAndWait, signalProcess } from '../../../host/process/terminate.ts';
import * as users from '../../../host/process/users.ts';
import { testTask } from '../../../node/testing/services.ts';
import { UndoTable, undoRecords } from '../../../tasks/undo.ts';
import { registerGuest } from '../../core/guest-store.ts';
import { mirrorUndos, resumeUndo } from '../copy/copy-undos.ts';
import * as account from '../guest-account.ts';
import * as power from '../lifecycle/power.ts';
import * as vmProcess from '../lifecycle/process.ts';
import { TpmServers } from '../monitor/tpm-servers.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { tpm } from './tpm.ts';
import { adoptIncomingTpmState, withTpmImageClosed } from './tpm-export.ts';
import { stopTpm, swtpmProgram, tpmFiles } from './tpm-process.ts';

const user = { uid: 65_534, gid: 65_534 };
vi.setConfig({ testTimeout: 300_000, hookTimeout: 60_000 });

describe.skipIf(process.getuid?.() !== 0 || !existsSync('/dev/fuse') || !existsSync(swtpmProgram))(
  'an exported TPM state',
  () => {
    let bed: Testbed;
    let volid: string;
    beforeEach(async () => {
      vi.spyOn(account, 'guestAccount').mockReturnValue(user);
      // The storage gives new images to the guest user, who may not exist on this machine.
      vi.spyOn(users, 'findUser').mockReturnValue(partial(user));
      bed = await Testbed.make();
      const { paths } = bed.services;
      await chmod(bed.root, 0o755);
      await ensureDir(paths.qemuRun, { mode: 0o700, owner: user });
      await mkdir(join(paths.log, 'qemu'), { recursive: true });
    });
    afterEach(async () => {
      await stopTpm(bed.services.paths, 100);
      await bed.cleanup();
      vi.restoreAllMocks();
    });

    async function create(options: Record<string, number>, size = 4 * 1024 ** 2): Promise<void> {
      await bed.call('PUT', '/storage/local', options);
      volid = await bed.services.storage.allocate('local', { vmid: 100, format: 'qcow2', size });
      await registerGuest(
        bed.services.store,
        'qemu',
        'pve1',
        100,
        `tpmstate0: ${volid},version=v2.0\n`,
        'test',
      );
    }

    function start(isIncoming = false) {
      const context = testTask({ log() {}, signal: new AbortController().signal });
      const config = { tpmstate0: `${volid},version=v2.0` };
      return tpm({ services: bed.services, vmid: 100, config, user, context, isIncoming });
    }

    const control = (...args: string[]) =>
      run('swtpm_ioctl', ['--unix', qemuRunPaths(bed.services.paths, 100).tpm, ...args]);

    /** Makes swtpm add its volatile state to the volume. */
    async function changeState(): Promise<void> {
      await control('-i');
      await control('-v');
    }

    async function content(): Promise<Buffer> {
      const copy = join(bed.root, 'copy');
      await run('qemu-img', ['convert', '-U', await bed.services.storage.path(volid), copy]);
      return readFile(copy);
    }

    test.each([0, 1])(
      'is snapshotted while swtpm runs, with snapshot-as-volume-chain=%i',
      async (isChain) => {
        await create({ 'snapshot-as-volume-chain': isChain }, 16_896);
        await start();
        const driver = await bed.services.storage.driver('local');
        const name = volid.slice('local:'.length);
        await withTpmImageClosed(bed.services, 100, 'tpmstate0', () => driver.snapshotCreate(name, 'one'));
        const atSnapshot = await content();
        expect([atSnapshot.length, atSnapshot.includes('Ryokan')]).toEqual([4 * 1024 ** 2, true]);
        await changeState();
        // This removes the volatile state again, for which swtpm truncates its file.
        await control('-i');
        await changeState();
        const changed = await content();
        expect([changed.length, changed.equals(atSnapshot)]).toEqual([atSnapshot.length, false]);
        await stopTpm(bed.services.paths, 100);
        await driver.snapshotRollback(name, 'one');
        expect((await content()).equals(atSnapshot)).toBe(true);
      },
    );

    test('is written to a shared volume only after an incoming migration has completed', async () => {
      await create({ shared: 1 });
      await start(true);
      await changeState();
      expect((await content()).includes('nilmptws')).toBe(false);
      await adoptIncomingTpmState(bed.services, 100);
      const adopted = await content();
      expect(adopted.includes('nilmptws')).toBe(true);
      await control('-i');
      expect((await content()).equals(adopted)).toBe(false);
    });

    test('is written to its volume after an interrupted migration, while a paused VM stays paused', async () => {
      await create({ shared: 1 });
      await start(true);
      await changeState();
      const execute = vi.fn().mockResolvedValue({ status: 'paused' });
      vi.spyOn(vmProcess, 'isRunning').mockReturnValue(true);
      vi.spyOn(power, 'withQmp').mockImplementation((_services, _vmid, work) => work(partial({ execute })));
      const undos = new UndoTable();
      mirrorUndos(undos, bed.services);
      await undos.runAll(
        undoRecords([{ name: resumeUndo, args: { vmid: 100, staysPaused: 1 } }]),
        'test',
        () => {},
      );
      expect((await content()).includes('nilmptws')).toBe(true);
      expect(execute.mock.calls.flat()).not.toContain('cont');
    });

    const imageServer = () => readPidFile(tpmFiles(bed.services.paths, 100).server.pidFile);

    const catchUp = vi.fn(async () => {});

    async function startAndKillServer(): Promise<TpmServers> {
      await create({ shared: 1 });
      await start();
      const server = imageServer();
      if (server) await killAndWait(server, 10_000);
      return new TpmServers({ ...bed.services, membership: { catchUp } }, () => {});
    }

    test('gets the write that has waited for a killed image server', async () => {
      const servers = await startAndKillServer();
      const before = await content();
      await Promise.all([changeState(), servers.check(100)]);
      expect(servers.warning(100)).toBeUndefined();
      expect((await content()).equals(before)).toBe(false);
    });

    test('has a warning until its killed image server can be restarted', async () => {
      const servers = await startAndKillServer();
      const path = await bed.services.storage.path(volid);
      await rename(path, `${path}.away`);
      await servers.check(100);
      expect(String(servers.warning(100))).toMatch(/^tpmstate0: .*cannot be restarted/);
      await rename(`${path}.away`, path);
      vi.spyOn(bed.services.locks, 'with').mockRejectedValueOnce(new RyokanError('locked', 'held'));
      await servers.check(100);
      expect(String(servers.warning(100))).toContain("the guest's current task");
      await servers.check(100);
      expect([servers.warning(100), imageServer()]).toEqual([undefined, expect.anything()]);
    });

    test('is not reopened on a shared storage without quorum', async () => {
      const servers = await startAndKillServer();
      catchUp.mockRejectedValueOnce(new RyokanError('unavailable', 'no quorum'));
      await servers.check(100);
      expect([String(servers.warning(100)), imageServer()]).toEqual([
        expect.stringContaining('no quorum'),
        undefined,
      ]);
    });

    test('keeps its image closed if the daemon checks during a snapshot', async () => {
      await create({});
      await start();
      const servers = new TpmServers({ ...bed.services, membership: { catchUp } }, () => {});
      await withTpmImageClosed(bed.services, 100, 'tpmstate0', async () => {
        await servers.check(100);
        expect([servers.warning(100), imageServer()]).toEqual([undefined, undefined]);
      });
    });

    test('leaves no mount behind if its processes are killed', async () => {
      await create({});
      await start(true);
      const { exported, server, fuse } = tpmFiles(bed.services.paths, 100);
      expect(await readFile('/proc/mounts', 'utf8')).toContain(exported);
      for (const { pidFile } of [server, fuse]) {
        const helper = readPidFile(pidFile);
        if (helper) signalProcess(helper, 'SIGKILL');
      }
      await stopTpm(bed.services.paths, 100);
      expect(await readFile('/proc/mounts', 'utf8')).not.toContain(exported);
      expect(existsSync(exported)).toBe(false);
    });
  },
);
