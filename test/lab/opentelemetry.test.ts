/** Sends the metrics of a node to the OTLP receiver of the OpenTelemetry Collector, which is built with Go. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { findOtlpReceiver, startOtlpReceiver } from '../support/metrics/receivers.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

const program = (await findOtlpReceiver()) ?? '';
const base64 = (value: unknown) => Buffer.from(JSON.stringify(value)).toString('base64');
const attribute = (key: string, stringValue: string) => ({ key, value: { stringValue } });

interface ResourceMetrics {
  readonly resource: { readonly attributes: readonly unknown[] };
  readonly scopeMetrics: readonly { readonly metrics: readonly { readonly name: string }[] }[];
}

describe.skipIf(!program)('the OpenTelemetry Collector', () => {
  let node: TestNode;
  let admin: ApiSession;

  beforeAll(async () => {
    node = await startNode();
    admin = await node.admin();
    await admin.run('POST', `${node.path}/qemu`, { vmid: 100, name: '123', memory: 32 });
  });
  afterAll(() => node?.stop());

  test.each([
    ['gzip', 10_000_000],
    ['none', 2000],
  ])(
    'accepts all metrics with compression %s in requests of up to %i bytes',
    async (compression, maxBytes) => {
      const receiver = await startOtlpReceiver(program);
      onTestFinished(() => receiver.stop());
      const path = `/cluster/metrics/server/otel-${compression}`;
      const options = {
        type: 'opentelemetry',
        server: '127.0.0.1',
        port: receiver.port,
        'otel-protocol': 'http',
        'otel-compression': compression,
        'otel-max-body-size': maxBytes,
        'otel-resource-attributes': base64({ site: '東京' }),
      };
      await expect(admin.call('POST', path, { ...options, 'otel-path': '/wrong' })).rejects.toThrow(
        'status 404',
      );
      await admin.call('POST', path, options);
      onTestFinished(async () => void (await admin.call('DELETE', path)));
      await waitFor(() => /proxmox_storage_shared.*\n/.test(receiver.output()), {
        timeout: 60,
        what: receiver.output,
      });

      const lines = receiver.output().split('\n').slice(0, -1);
      const received = lines.flatMap((line): ResourceMetrics[] => JSON.parse(line).resourceMetrics ?? []);
      const metrics = received.flatMap(({ scopeMetrics }) => scopeMetrics.flatMap((scope) => scope.metrics));
      const metric = (name: string) => metrics.find((found) => found.name === name);
      expect(received[0]?.resource.attributes).toEqual(
        expect.arrayContaining([attribute('proxmox.node', node.name), attribute('site', '東京')]),
      );
      const point = {
        asDouble: 32 * 1024 ** 2,
        timeUnixNano: expect.stringMatching(/^\d{10}0{9}$/),
        attributes: expect.arrayContaining([attribute('vmid', '100'), attribute('name', '123')]),
      };
      expect(metric('proxmox_vm_maxmem')).toMatchObject({ unit: 'bytes', gauge: { dataPoints: [point] } });
      expect(metric('proxmox_node_network_receive_total')).toMatchObject({
        sum: { aggregationTemporality: 2, isMonotonic: true },
      });
      expect(metric('proxmox_node_memory_memused')).toBeDefined();
    },
  );
});
