/** @module-tag safety */
import { expect, test } from 'vitest';
import { type Section, withValues } from '../config-store/documents/section-document.ts';
import {
  type GuestConfigFile,
  newConfigFile,
  parseConfigFile,
  serializeConfigFile,
} from '../guests/core/config/config-file.ts';
import {
  expiryMark,
  markOf,
  renameJobsInMarks,
  type SnapshotMark,
  withMark,
} from '../guests/core/snapshots/marks.ts';
import {
  rolledBack,
  withFinished,
  withoutSnapshot,
  withPrepared,
  withSection,
} from '../guests/core/snapshots/section.ts';
import { ExpiryQueue } from './expiry.ts';
import { ownSnapshots, type SnapshotGuest, selectedBy, surplusAfterRun, surplusSnapshots } from './jobs.ts';

const job: Section = {
  type: 'snapshot',
  id: 'often',
  lines: [
    ['uid', 'abc'],
    ['all', '1'],
    ['retention', 'keep-last=2'],
  ],
};
const own = { job: 'often', uid: 'abc' };
const hourMs = 3600_000;

/** The snapshots are taken at 1000 s, 2000 s and so on. */
function configWith(marks: Record<string, SnapshotMark>): GuestConfigFile {
  const file = Object.entries(marks).reduce(
    (before, [name, mark], index) =>
      withFinished(withMark(withPrepared(before, { name, time: (index + 1) * 1000 }), name, mark), name),
    newConfigFile({ cores: '1' }),
  );
  return parseConfigFile(serializeConfigFile(file), 'test');
}
const guestOf = (file: GuestConfigFile): SnapshotGuest => ({ type: 'qemu', vmid: 100, node: 'pve1', file });

test('prunes neither a look-alike nor the snapshots of an earlier or copied job', () => {
  const foreign = {
    'auto-often-19700101-001640': {},
    earlier: { ...own, uid: 'x' },
    copied: { ...own, job: 'copy' },
  };
  const file = configWith({ ...foreign, env: own, two: own, three: own });
  expect(surplusSnapshots(job, guestOf(file))).toEqual(['env']);
});

test('counts the snapshot that a run would take when it predicts the removals', () => {
  const guest = guestOf(configWith({ one: own, two: own }));
  expect(surplusSnapshots(job, guest)).toEqual([]);
  expect(surplusAfterRun(job, guest)).toEqual(['one']);
});

test('ignores the mark after an older node has replaced the snapshot', () => {
  expect(markOf(withSection(configWith({ one: own }), 'one', { snaptime: '5' }), 'one')).toEqual({});
});

test('keeps the mark out of a rolled-back config, and drops it with its snapshot', () => {
  const file = rolledBack(configWith({ one: { expire: 9000 } }), 'one', '');
  expect(markOf(file, 'one')).toEqual({ expire: 9000 });
  expect(serializeConfigFile(withoutSnapshot(file, 'one'))).toBe('cores: 1\n');
});

test('removes an incomplete snapshot without counting it', () => {
  const file = withSection(configWith({ one: own, two: own, three: own }), 'three', { snapstate: 'prepare' });
  expect(surplusSnapshots(job, guestOf(file))).toEqual(['three']);
});

test('neither counts nor removes snapshots from the future', () => {
  const file = configWith({ one: own, two: own, three: own, four: own });
  expect(surplusSnapshots(job, guestOf(file), 2000_000)).toEqual([]);
});

test('follows only its own guests to other nodes after a join has renamed and restricted the job', () => {
  const text = renameJobsInMarks(
    serializeConfigFile(configWith({ one: own })),
    new Map([['often', 'often-2']]),
  );
  const file = parseConfigFile(text, 'test');
  const joined = { ...withValues(job, { node: ['pve2'] }), id: 'often-2' };
  expect(ownSnapshots(job, file)).toEqual([]);
  expect([file, configWith({})].map(guestOf).map(selectedBy(joined))).toEqual([true, false]);
});

test('expires a snapshot on time, and retries after an hour', () => {
  const guests = [guestOf(configWith({ one: expiryMark('1h', 0), two: {} }))];
  const queue = new ExpiryQueue();
  const counts = [0.9, 1.01, 1.5, 2.1].map(
    (hours) => queue.takeDue(guests, hours * hourMs, hours * hourMs).length,
  );
  expect(counts).toEqual([0, 1, 0, 1]);
});

test('expires nothing for six hours after the clock has jumped ahead', () => {
  const guests = [guestOf(configWith({ one: expiryMark('7d', 0) }))];
  const queue = new ExpiryQueue();
  const counts = [0, 5.9, 6].map(
    (hours) => queue.takeDue(guests, (9000 + hours) * hourMs, hours * hourMs).length,
  );
  expect(counts).toEqual([0, 0, 1]);
});

test.each(['7', '30m', '1.5d', '1e12', '2030-01-01', ''])(
  'refuses the expiry %j with an example',
  async (text) => {
    const error = await Promise.resolve(text)
      .then(expiryMark)
      .catch((cause: unknown) => cause);
    expect(JSON.stringify(error)).toContain('such as 12h');
  },
);
