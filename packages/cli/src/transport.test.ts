import { expect, it } from 'vitest';
import { fakeDaemon } from './testing/daemon-testbed.ts';
import { UnixTransport } from './transport.ts';

const daemon = fakeDaemon();

it('returns a plain text response as the data', async () => {
  const body = '# TYPE pve_up gauge\npve_up{id="node/pve1"} 1\n';
  daemon.handle = () => ({ body });
  const response = await new UnixTransport(daemon.socket).call('GET', '/cluster/metrics/prometheus', {});
  expect(response).toEqual({ data: body });
});
