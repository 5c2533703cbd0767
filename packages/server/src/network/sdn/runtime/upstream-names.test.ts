import { createSocket } from 'node:dgram';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { UpstreamNames } from './upstream-names.ts';

const [serverFailure, noSuchName] = [2, 3];

/** Runs a DNS server on the loopback interface. `records` has the last byte of an address for each label. */
async function setUp(records: Record<string, number>) {
  const state = { records, isFailing: false };
  const socket = createSocket('udp4', (query, { port, address }) => {
    const label = query.toString('latin1', 13, 13 + (query[12] ?? 0)).toLowerCase();
    const host = state.isFailing ? undefined : (state.records[label] ?? state.records['*']);
    const code = state.isFailing ? serverFailure : host ? 0 : noSuchName;
    const header = [0x81, 0x80 | code, 0, 1, 0, host ? 1 : 0, 0, 0, 0, 0];
    const question = query.subarray(12, query.indexOf(0, 12) + 5);
    const answer = host ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 198, 51, 100, host] : [];
    socket.send(Buffer.from([...query.subarray(0, 2), ...header, ...question, ...answer]), port, address);
  });
  await new Promise<void>((done) => socket.bind(0, '127.0.0.1', done));
  const folder = mkdtempSync(join(tmpdir(), 'upstream-names-'));
  onTestFinished(() => {
    socket.close();
    rmSync(folder, { recursive: true });
  });
  let names = new UpstreamNames(folder);
  /** Returns the labels that are taken after a new round of lookups. */
  async function taken(labels: string[], isDelegated = true) {
    const servers = [`127.0.0.1:${socket.address().port}`];
    await names.refresh(
      labels.map((label) => `${label}.school.example`),
      servers,
      performance.now() + 60_000,
    );
    return labels.filter((label) => names.isTaken(`${label}.school.example`, () => isDelegated));
  }
  const restart = () => {
    names = new UpstreamNames(folder);
  };
  return { state, taken, restart };
}

test('withholds a name that exists upstream, also if it is created after the guest', async () => {
  const { state, taken } = await setUp({ www: 1 });
  expect(await taken(['www', 'files'], false)).toEqual(['www']);
  state.records = { files: 2 };
  expect(await taken(['www', 'files'], false)).toEqual(['files']);
});

test('lets only guests that are not delegated replace a wildcard', async () => {
  const { taken } = await setUp({ '*': 1, mail: 2 });
  expect(await taken(['www', 'mail'])).toEqual(['www', 'mail']);
  expect(await taken(['www', 'mail'], false)).toEqual(['mail']);
});

test('keeps what it knows and withholds new names while the server fails', async () => {
  const { state, taken, restart } = await setUp({ www: 1 });
  await taken(['www', 'files']);
  state.isFailing = true;
  restart();
  expect(await taken(['www', 'files', 'mail'])).toEqual(['www', 'mail']);
});

test('publishes names if the server has never responded', async () => {
  const { state, taken } = await setUp({});
  state.isFailing = true;
  expect(await taken(['files'])).toEqual([]);
});
