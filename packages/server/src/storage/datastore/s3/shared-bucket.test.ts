/**
 * Tests nodes that write to one bucket without being in one cluster.
 *
 * @module-tag safety
 */
import { setImmediate, setTimeout } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { backUp, MemoryObjects, restore, siteOn, writeBackup } from './testing/bucket-testbed.ts';

let bucket: MemoryObjects;
beforeEach(() => {
  bucket = new MemoryObjects();
});

/** Leaves one chunk in use and the chunk 'garbage' unused. */
async function createGarbage(): Promise<void> {
  const site = siteOn(bucket);
  await backUp(site, ['kept']);
  await site.remove(await backUp(site, ['garbage']));
}

test.each([/^GET .*didx/, /^LIST \.chunks/, /^DELETE \.chunks/])(
  'keeps the chunks of a backup that another site starts while garbage collection waits for %s',
  async (request) => {
    await createGarbage();
    const other = siteOn(bucket);
    let backup: Promise<string> | undefined;
    const collector = siteOn(bucket, (sent) => {
      if (!request.test(sent)) return;
      backup ??= backUp(other, ['garbage', 'new'], { vmid: 200 });
      return Promise.race([backup, setTimeout(150)]);
    });
    await collector.collect();
    expect(await restore(other, (await backup) ?? '')).toEqual(['garbage', 'new']);
  },
);

test('gives separate names to backups that two sites start for one VMID in the same second', async () => {
  const sites = ['first', 'second'];
  const names = await Promise.all(sites.map((content) => backUp(siteOn(bucket), [content])));
  const restored = await Promise.all(names.map((name) => restore(siteOn(bucket), name)));
  expect(restored.flat()).toEqual(sites);
});

test('restores every backup after three sites have backed up, removed and collected in a random order', async () => {
  const run = async (seed: number) => {
    const shared = new MemoryObjects();
    const random = seededRandom(seed);
    const delay = async () => {
      for (let turns = random() ** 4 * 60; turns > 0; turns--) await setImmediate();
    };
    const work = async (vmid: number) => {
      const site = siteOn(shared, delay);
      for (let round = 0; round < 4; round++) {
        const contents = [`chunk ${Math.floor(random() * 3)}`];
        const name = await backUp(site, contents, { vmid, time: 1000 + round });
        await setTimeout(random() * 20);
        expect(await restore(site, name), `seed ${seed}`).toEqual(contents);
        await site.remove(name);
        await site.collect();
      }
    };
    await Promise.all([100, 200, 300].map(work));
  };
  await Promise.all([1, 2, 3, 4, 5, 6].map(run));
}, 60_000);

test('takes over the lock of a lost site once it has stopped changing', async () => {
  await bucket.put('.locks/lost', Buffer.from('held'));
  const onWait = vi.fn();
  await backUp(siteOn(bucket, undefined, { lockExpiryMs: 1200 }), ['one'], { onWait });
  expect(onWait).toHaveBeenCalledOnce();
  expect(await bucket.list('.locks/')).toEqual([]);
});

test('does not wait for a lock that expired long ago, or that this node has left behind', async () => {
  await bucket.put('.locks/lost', Buffer.from('held'));
  bucket.clockMs += 3_600_000;
  await bucket.put('.locks/own-2020-01-01', Buffer.from('held'));
  await backUp(siteOn(bucket, undefined, { holderId: 'own' }), ['one']);
  expect(await bucket.list('.locks/')).toEqual([]);
});

test('waits beyond the expiry time for a lock that is renewed, until the task is aborted', async () => {
  const renew = () => bucket.put('.locks/busy', Buffer.from(String(bucket.clockMs)));
  const site = siteOn(bucket, renew, { lockExpiryMs: 50 });
  await expect(backUp(site, ['one'], { signal: AbortSignal.timeout(600) })).rejects.toThrow(/aborted/);
  expect(await bucket.list('ct/')).toEqual([]);
});

test('deletes no chunk after the lock has lapsed and another site has taken it over', async () => {
  await createGarbage();
  const other = siteOn(bucket, undefined, { lockExpiryMs: 800 });
  let [hasScanned, backup] = [false, undefined as Promise<string> | undefined];
  const hook = async (request: string) => {
    if (backup && request.includes('.locks/')) throw new Error('unreachable');
    hasScanned ||= request.startsWith('LIST .chunks');
    // The other site uses a group that this collection has already listed.
    if (!hasScanned || request !== 'LIST .cnt/') return;
    backup = backUp(other, ['garbage'], { vmid: 200 });
    await backup;
  };
  await expect(siteOn(bucket, hook, { lockExpiryMs: 800 }).collect()).rejects.toThrow(/could not be renewed/);
  expect(await restore(other, (await backup) ?? '')).toEqual(['garbage']);
});

test('finishes a backup although an outage of the service has outlasted the lock', async () => {
  let outage: Promise<void> | undefined;
  const hook = (request: string) => {
    if (/^PUT .*index\.json/.test(request)) outage ??= setTimeout(500);
    return outage;
  };
  const site = siteOn(bucket, hook, { lockExpiryMs: 800 });
  expect(await restore(site, await backUp(site, ['one']))).toEqual(['one']);
});

test('backs up from two sites whose accounts may not delete', async () => {
  const refuse = (request: string) => request.startsWith('DELETE') && Promise.reject(new Error('403'));
  for (const content of ['one', 'two']) await backUp(siteOn(bucket, refuse), [content]);
  expect(await siteOn(bucket).list()).toHaveLength(2);
});

test('lists and restores without writing, while another site holds the lock', async () => {
  const name = await backUp(siteOn(bucket), ['one']);
  await bucket.put('.locks/busy', Buffer.from('held'));
  const reader = siteOn(bucket, (request) => expect(request).not.toMatch(/^(PUT|DELETE)/));
  expect(await reader.list()).toMatchObject([{ name }]);
  expect(await restore(reader, name)).toEqual(['one']);
});

function refuseWrites(request: string): void {
  if (request.startsWith('PUT'))
    throw new RyokanError('failed', 'QuotaExceeded', { context: { refused: 'PUT' } });
}

test.each([false, true])(
  'frees the space of a removed backup in a full bucket (after a restart: %s)',
  async (isRestarted) => {
    const kept = await backUp(siteOn(bucket), ['kept']);
    const site = siteOn(bucket, refuseWrites);
    await site.remove(await backUp(siteOn(bucket), ['garbage']));
    const collection = isRestarted ? siteOn(bucket, refuseWrites).collect(undefined, true) : site.collect();
    expect(await collection).toMatchObject({ chunks: 1 });
    expect(await site.list()).toMatchObject([{ name: kept }]);
    expect(await restore(site, kept)).toEqual(['kept']);
  },
);

test('deletes no chunk of a full bucket while a backup is running', async () => {
  await createGarbage();
  const running = await writeBackup(siteOn(bucket), ['garbage']);
  expect(await siteOn(bucket, refuseWrites).collect()).toMatchObject({ chunks: 0, waitsFor: [running.name] });
  await running.finish();
});

test('keeps a backup from finishing that a node has started without the lock while chunks were deleted', async () => {
  await createGarbage();
  // Version 0.2.0 writes this marker first, and fails the backup if it is gone at the end.
  const marker = 'ct/200/2026-01-01T00:00:00Z/.begun';
  await siteOn(
    bucket,
    (request) => request.startsWith('DELETE .chunks') && bucket.put(marker, Buffer.alloc(0)),
  ).collect();
  expect(await bucket.has(marker)).toBe(false);
});

test('deletes all garbage in several rounds if the service is slow', async () => {
  const site = siteOn(bucket);
  await site.remove(
    await backUp(
      site,
      Array.from({ length: 150 }, (_, index) => `chunk ${index}`),
    ),
  );
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const slow = siteOn(bucket, (request) => {
    if (request.startsWith('DELETE .chunks')) nowMs += 100;
  });
  expect(await slow.collect()).toMatchObject({ chunks: 150 });
});

test('reports in the next run that a node has deleted chunks without the lock, even if checks are slow', async () => {
  const site = siteOn(bucket);
  const name = await backUp(site, ['one']);
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 10_000));
  await site.findLostData().finally(() => clock.mockRestore());
  for (const { key } of await bucket.list('.chunks/')) await bucket.remove(key);
  expect(await site.findLostData()).toMatchObject({ found: [name] });
});

test('fails a backup whose name a node has taken without the lock', async () => {
  const backup = await writeBackup(siteOn(bucket), ['one']);
  onTestFinished(() => backup.close());
  await bucket.put(`${backup.name}/.begun`, Buffer.alloc(0));
  await expect(backup.finish()).rejects.toThrow(/another site/);
});
