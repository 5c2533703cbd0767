/** Passes the generated NoCloud data through each network renderer of the real cloud-init. */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { cloudInitContent } from '@ryokan/server/guests/qemu/cloud-init/content.ts';
import { cloudInitSettings } from '@ryokan/server/guests/qemu/cloud-init/settings.ts';
import { beforeAll, describe, expect, test } from 'vitest';
import { renderers, renderNetwork, unpackCloudInit } from '../../support/vm/cloud-init-renderers.ts';

const nodeDns = { servers: ['198.51.100.53'], search: ['node.example'] };
let files: string;

beforeAll(async () => {
  files = await unpackCloudInit();
}, 300_000);

describe.each(Object.keys(renderers) as (keyof typeof renderers)[])('%s', (renderer) => {
  function render(config: QemuConfig): Promise<string> {
    const settings = cloudInitSettings(100, { net0: 'virtio=BC:24:11:00:00:01', ...config }, nodeDns);
    return renderNetwork(files, renderer, String(cloudInitContent(settings).files['network-config']));
  }

  test('leaves DNS to the DHCP server', async () => {
    const written = await render({ ipconfig0: 'ip=dhcp,ip6=auto' });
    expect(written).toMatch(/dhcp|method=auto/i);
    expect(written).not.toMatch(/198\.51\.100\.53|node\.example|dns = none/);
  });

  test("gives static addresses their gateways and the node's DNS settings", async () => {
    const written = await render({
      ipconfig0: 'ip=192.0.2.5/24,gw=192.0.2.1,ip6=2001:db8::5/64,gw6=2001:db8::1',
    });
    for (const text of [
      '192.0.2.5',
      '192.0.2.1',
      '2001:db8::5',
      '2001:db8::1',
      '198.51.100.53',
      'node.example',
    ])
      expect(written).toContain(text);
  });

  // The netplan renderer takes DNS settings only for static addresses; see network-v1.ts.
  if (renderer === 'netplan') return;
  test('uses the DNS server of the VM together with DHCP', async () => {
    const written = await render({ ipconfig0: 'ip=dhcp', nameserver: '203.0.113.53' });
    expect(written).toContain('203.0.113.53');
    expect(written).toMatch(/dhcp|method=auto/i);
    expect(written).not.toContain('198.51.100.53');
  });
});
