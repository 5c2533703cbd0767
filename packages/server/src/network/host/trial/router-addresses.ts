/**
 * Restores IPv6 addresses learned from router advertisements. ifupdown2 removes them on every reload because
 * they are not in its config, and routers repeat their advertisements only every few minutes.
 */
import { run } from '../../../host/process/exec.ts';
import { interfaceExists } from '../../bridge.ts';

/** An entry in the output of `ip -json address`. Entries that do not match the filter are empty objects. */
interface Addresses {
  readonly ifname?: string;
  readonly addr_info?: readonly { readonly local?: string; readonly prefixlen?: number }[];
}

async function addresses(...filter: string[]): Promise<Addresses[]> {
  const { stdout } = await run('ip', ['-6', '-json', 'address', 'show', ...filter]);
  return stdout.trim() === '' ? [] : (JSON.parse(stdout) as Addresses[]);
}

/** Returns the interfaces that currently have a dynamic global IPv6 address. */
export async function autoconfiguredInterfaces(): Promise<string[]> {
  const found = await addresses('scope', 'global', 'dynamic');
  return found.flatMap(({ ifname, addr_info: all = [] }) => (ifname && all.length > 0 ? [ifname] : []));
}

/**
 * Triggers a router solicitation on each given interface that has lost its address. The kernel sends one when
 * the interface's only link-local address is removed and added again.
 */
export async function solicitRouters(names: Iterable<string>): Promise<void> {
  const present = await autoconfiguredInterfaces();
  for (const name of [...names].filter(
    (candidate) => interfaceExists(candidate) && !present.includes(candidate),
  )) {
    const [own] = await addresses('dev', name, 'scope', 'link');
    const lines = (own?.addr_info ?? []).flatMap(({ local, prefixlen }) => {
      const address = `${local}/${prefixlen} dev ${name}`;
      return [`address delete ${address}`, `address add ${address}`];
    });
    await run('ip', ['-batch', '-'], { input: `${lines.join('\n')}\n` });
  }
}
