import { createSocket } from 'node:dgram';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { statusCfg } from './config.ts';
import { MetricSender } from './sender.ts';
import { sampleSnapshot } from './testing/snapshot.fixture.ts';

test('reports a server as failing while no metrics can be collected', async () => {
  const receiver = createSocket('udp4');
  await new Promise<void>((resolve) => receiver.bind(0, '127.0.0.1', resolve));
  onTestFinished(() => void receiver.close());
  const store = new MemoryStore();
  const text = `graphite: carbon\n\tserver 127.0.0.1\n\tport ${receiver.address().port}\n\ttimeout 30\n`;
  await store.commit([], [{ path: statusCfg, text }]);
  let isBroken = false;
  const collect = async () => (isBroken ? Promise.reject(new Error('unreadable')) : sampleSnapshot());
  const sender = new MetricSender({ store, log: createLogger('test'), collect });
  onTestFinished(() => sender.close());
  const failuresAfterRound = async (fails: boolean) => {
    isBroken = fails;
    await sender.round();
    return sender.deliveries().map(([, { failure }]) => failure && String(failure.reason));
  };
  expect(await failuresAfterRound(false)).toEqual([undefined]);
  expect(await failuresAfterRound(true)).toEqual([expect.stringContaining('unreadable')]);
  expect(await failuresAfterRound(false)).toEqual([undefined]);
});
