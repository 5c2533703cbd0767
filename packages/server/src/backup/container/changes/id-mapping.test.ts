/** @module-tag safety */
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { idMappingOf } from './id-mapping.ts';
import { JournalWriter, readJournal } from './journal.ts';

const before = { rootfs: 'local:100/vm-100-disk-0.raw', unprivileged: '1' };

test.each([
  [{ lxc: 'lxc.idmap: u 0 200000 65536\nlxc.idmap: g 0 200000 65536' }, false],
  [{ rootfs: `${before.rootfs},idmap=passthrough` }, false],
  [{ unprivileged: '0' }, false],
  [{ memory: '64' }, true],
])('after the change %j, the last journal is usable: %s', async (change, isUsable) => {
  const pieces: Buffer[] = [];
  const writer = new JournalWriter(
    { write: async (bytes) => void pieces.push(bytes) },
    [],
    idMappingOf(before, 100),
  );
  await writer.add({ path: '', facts: '', length: 1 });
  await writer.finish();
  const items = readJournal(Readable.from(pieces), [], idMappingOf({ ...before, ...change }, 100));
  expect((await items.next()).done).toBe(!isUsable);
});
