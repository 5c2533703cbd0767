/** Serves the network API of a mock node from an interfaces file in memory, with the server's own editing code. */
import { nodeNetworkCreate, nodeNetworkSet } from '@ryokan/api/methods/network/node-network.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import type { Page } from 'playwright-core';
import { definitionsIn } from '../../../packages/server/src/network/host/definition.ts';
import { addInterface, changeInterface } from '../../../packages/server/src/network/host/edit.ts';
import { networkRows } from '../../../packages/server/src/network/host/interface-rows.ts';
import { isError, networkProblems } from '../../../packages/server/src/network/host/problems.ts';
import { InterfacesFile } from '../../../packages/server/src/network/interfaces-file.ts';

export type MemoryNetwork = Awaited<ReturnType<typeof serveNetwork>>;

export async function serveNetwork(page: Page, content: string) {
  const file = InterfacesFile.parse(content);
  await page.route(/\/json\/nodes\/pve1\/network(?:\/[\w.]+)?$/, (route) => {
    const request = route.request();
    if (request.method() === 'GET')
      return route.fulfill({ json: { data: networkRows([], definitionsIn(file), undefined) } });
    const form = { node: 'pve1', ...Object.fromEntries(new URLSearchParams(request.postData() ?? '')) };
    if (request.method() === 'POST') {
      const fields = requireValid(nodeNetworkCreate.params, form);
      addInterface(file, fields.iface, fields);
    } else {
      const fields = requireValid(nodeNetworkSet.params, { ...form, iface: request.url().split('/').at(-1) });
      changeInterface(file, fields.iface, fields, fields.delete, true);
    }
    return route.fulfill({ json: { data: null } });
  });
  return {
    text: () => file.toString(),
    definitionOf: (name: string) => definitionsIn(file).find(({ iface }) => iface === name),
    errors(): string[] {
      const facts = {
        file: 'interfaces',
        present: [],
        guestBridges: [],
        hadGateway: true,
        hasDhcpClient: true,
      };
      return networkProblems(definitionsIn(file), facts)
        .filter(isError)
        .map(({ text }) => text.text);
    },
  };
}
