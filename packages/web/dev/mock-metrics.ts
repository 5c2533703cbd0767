/** Mock server routes for metric servers. */
import { ok, type Route } from './mock-reply.ts';

const flux = {
  id: 'flux',
  type: 'influxdb',
  server: 'influx.example.com',
  port: 8086,
  disable: 0,
  credentials: 1,
};
const carbon = { id: 'carbon', type: 'graphite', server: '192.0.2.9', port: 2003, disable: 0 };
const otel = { id: 'otel', type: 'opentelemetry', server: 'otel.example.com', port: 4318, disable: 1 };

export const metricRoutes: readonly Route[] = [
  ['GET /cluster/metrics/server', () => ok([carbon, flux, otel])],
  ...[carbon, flux, otel].map(
    (server): Route => [`GET /cluster/metrics/server/${server.id}`, () => ok({ ...server, digest: '0' })],
  ),
  [
    'GET /cluster/metrics/status',
    () =>
      ok([
        { id: 'flux', node: 'pve1', state: 'ok' },
        { id: 'carbon', node: 'pve1', state: 'failing', error: 'the server refused the connection' },
      ]),
  ],
];
