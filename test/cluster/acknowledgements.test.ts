import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { AcknowledgementReader } from './invariants/acknowledgements.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-acknowledgements-'));
let reader: AcknowledgementReader;

beforeEach(() => {
  reader = new AcknowledgementReader();
});
afterAll(() => rmSync(folder, { recursive: true }));

function readThrough(pid: number, content: string): number[] {
  const path = join(folder, String(pid));
  writeFileSync(path, content);
  return reader.readContainer(path).map(({ number }) => number);
}

test('does not repeat records when a container is read through another of its processes', () => {
  expect(readThrough(10, '1 aaaaaaaa\n2 aaaa')).toEqual([1]);
  expect(readThrough(11, '1 aaaaaaaa\n2 aaaaaaaa\n')).toEqual([2]);
});

test('reads a new boot from its start when the PID is reused', () => {
  readThrough(10, '1 aaaaaaaa\n');
  expect(readThrough(10, '2 bbbbbbbb\n3 bbbbbbbb\n')).toEqual([2, 3]);
});

test('returns what an earlier boot writes after the next boot has begun', () => {
  readThrough(10, '1 aaaaaaaa\n');
  readThrough(20, '2 bbbbbbbb\n');
  expect(readThrough(10, '1 aaaaaaaa\n2 aaaaaaaa\n')).toEqual([2]);
});
