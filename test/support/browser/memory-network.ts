/** Serves the network API of a mock node from an interfaces file in memory, with the server's own editing code. */
import type { Page } from 'playwright-core';
import { definitionsIn } from '../../../packages/server/src/network/host/definition.ts';
import { addInterface, changeInterface } from '../../../packages/server/src/network/host/edit.ts';
import { networkRows } from '../../../packages/server/src/network/host/interface-rows.ts';
import { isError, networkProblems } from '../../../packages/server/src/network/host/problems.ts';
import { InterfacesFile } from '../../../packages/server/src/network/interfaces-file.ts';

export type MemoryNetwork = Awaited<ReturnType<typeof serveNetwork>>;

/** Converts a form value to the type that the API's validation passes to the editing code. */
function parseField(key: string, value: string): boolean | number | string {
  if (key === 'autostart' || key === 'bridge_vlan_aware') return value === '1';
  return key === 'vlan-id' || key === 'mtu' ? Number(value) : value;
}

export async function serveNetwork(page: Page, content: string) {
  const file = InterfacesFile.parse(content);
  await page.route(/\/json\/nodes\/pve1\/network(?:\/[\w.]+)?$/, (route) => {
    const request = route.request();
    if (request.method() === 'GET')
      return route.fulfill({ json: { data: networkRows([], definitionsIn(file), undefined) } });
    const params = new URLSearchParams(request.postData() ?? '');
    const fields = Object.fromEntries([...params].map(([key, value]) => [key, parseField(key, value)]));
    const iface = params.get('iface') ?? request.url().split('/').at(-1) ?? '';
    if (request.method() === 'POST') addInterface(file, iface, fields);
    else changeInterface(file, iface, fields, params.get('delete') ?? undefined, true);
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
