/** Runs the SDN resources of bpg's Terraform provider against a lab node. See tofu.ts for the programs that it needs. */
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { missingProgram, stepTimeoutMs, Tofu } from '../support/clients/tofu.ts';
import { SdnLab } from '../support/network/sdn-lab.ts';

const missing = missingProgram('bpg');

describe.skipIf(missing !== undefined)(
  `provider bpg${missing ? ` (${missing})` : ''}`,
  { timeout: stepTimeoutMs },
  () => {
    let lab: SdnLab;
    let tofu: Tofu;

    beforeAll(async () => {
      lab = await SdnLab.start(1);
      const { value } = await lab.admin.call<{ value: string }>('POST', '/access/users/root@pam/token/tofu', {
        privsep: 0,
      });
      tofu = await Tofu.create('bpg', join(lab.cluster.folder, 'terraform'), {
        endpoint: lab.node('pve1').url ?? '',
        token: `root@pam!tofu=${value}`,
        node: 'pve1',
      });
    }, stepTimeoutMs);
    afterAll(() => lab?.remove(), stepTimeoutMs);

    const links = () => lab.host('pve1').shell('ip -details address');

    describe.each([
      { configuration: 'bpg-sdn', created: /10\.1\.0\.1\/24/, changed: /vxlan id 101/ },
      { configuration: 'bpg-sdn-routing' },
    ])('$configuration', ({ configuration, created, changed }) => {
      test('creates the resources, and a second plan is empty', async () => {
        await tofu.apply(configuration, 1);
        await tofu.expectEmptyPlan(configuration, 1);
        if (created) expect(await links()).toMatch(created);
      });

      test('changes the resources, and a second plan is empty', async () => {
        await tofu.apply(configuration, 2);
        await tofu.expectEmptyPlan(configuration, 2);
        if (changed) expect(await links()).toMatch(changed);
      });

      test('imports the resources with the attributes that were set', async () => {
        const { output, changed: attributes } = await tofu.planImport(configuration);
        expect(
          attributes.filter((name) => !/^data\.|^proxmox_sdn_applier\./.test(name)),
          output,
        ).toEqual([]);
      });

      test('destroys the resources', async () => {
        await tofu.destroy(configuration);
        for (const kind of ['zones', 'vnets', 'controllers', 'fabrics/fabric'])
          expect(await lab.admin.get(`/cluster/sdn/${kind}`, { pending: 1 })).toEqual([]);
        expect(await links()).not.toMatch(/vxlan|nat:/);
      });
    });
  },
);
