import { afterEach, expect, it, vi } from 'vitest';
import { metricServersCheck } from '../health.ts';
import { Delivery, maxBufferedBytes, maxBufferedRounds } from './delivery.ts';
import { sampleSnapshot } from './testing/snapshot.fixture.ts';
import { RejectedError } from './transports.ts';

afterEach(() => void vi.useRealTimers());

function setUp({ bytes = 8, retries = true } = {}) {
  const server = { respond: async (): Promise<void> => {}, received: [] as number[], requests: 0 };
  const changes: string[] = [];
  const delivery = new Delivery(
    () => ({
      retries,
      encode: ({ time }) => [Buffer.from(String(time).padEnd(bytes))],
      async send([body]) {
        server.requests++;
        await server.respond();
        server.received.push(Number(String(body)));
      },
      test: async () => {},
    }),
    (failure) => changes.push(String(failure?.reason ?? 'recovered')),
  );
  const deliver = async (from: number, to = from) => {
    for (let time = from; time <= to; time++) await delivery.deliver(sampleSnapshot(time));
  };
  return { server, changes, delivery, deliver };
}

const down = () => Promise.reject(new Error('down'));
const up = async () => {};

it('sends the rounds of an outage in order once the server is back, and reports each change once', async () => {
  const { server, changes, delivery, deliver } = setUp();
  server.respond = down;
  await deliver(1, 3);
  server.respond = up;
  await deliver(4);
  expect(server.received).toEqual([1, 2, 3, 4]);
  expect(changes).toEqual(['down', 'recovered']);
  expect([delivery.bufferedBytes, delivery.droppedBytes]).toEqual([0, 0]);
});

it('keeps only the newest rounds of a long outage', async () => {
  const { server, delivery, deliver } = setUp();
  server.respond = down;
  await deliver(1, 200);
  expect(delivery.bufferedBytes).toBe(8 * maxBufferedRounds);
  server.respond = up;
  await deliver(201);
  expect(server.received[0]).toBe(202 - maxBufferedRounds);
});

it('limits the buffer and opens no second request while the server hangs', async () => {
  const { server, delivery, deliver } = setUp({ bytes: maxBufferedBytes / 4 });
  server.respond = () => new Promise(() => {});
  void deliver(1);
  await deliver(2, 20);
  expect(server.requests).toBe(1);
  expect(delivery.bufferedBytes).toBe(maxBufferedBytes);
});

it.each([
  ['that the server rejected', true, new RejectedError('failed', 'bad request')],
  ['over UDP', false, new Error('refused')],
])('does not repeat a round %s', async (_what, retries, error) => {
  const { server, delivery, deliver } = setUp({ retries });
  server.respond = () => Promise.reject(error);
  await deliver(1);
  server.respond = up;
  await deliver(2);
  expect([server.received, delivery.droppedBytes]).toEqual([[2], 8]);
});

it('has a finding at once for a server that it has never reached', async () => {
  const { server, delivery, deliver } = setUp();
  server.respond = down;
  await deliver(1);
  expect(metricServersCheck({ deliveries: () => [['flux', delivery]] }).run()).toHaveLength(1);
});

it('has a finding from five minutes of failures until the next success', async () => {
  vi.useFakeTimers();
  const { server, delivery, deliver } = setUp();
  const check = metricServersCheck({ deliveries: () => [['flux', delivery]] });
  await deliver(0);
  server.respond = down;
  await deliver(1);
  expect(check.run()).toEqual([]);
  vi.advanceTimersByTime(300_000);
  await deliver(2);
  expect(check.run()).toMatchObject([{ id: 'metric-server-flux', severity: 'warning', evidence: 'down' }]);
  server.respond = up;
  await deliver(3);
  expect(check.run()).toEqual([]);
});
