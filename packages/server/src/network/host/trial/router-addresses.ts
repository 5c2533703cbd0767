/**
 * IPv6 addresses from the advertisements of a router. ifupdown2 removes them whenever it loads a configuration, because no file names
 * them, and routers repeat their advertisements only every few minutes.
 */
import { run } from '../../../host/process/exec.ts';
import { interfaceExists } from '../../bridge.ts';

/** As `ip -json address` prints them; what does not match is an empty object. */
interface Addresses {
  readonly ifname?: string;
  readonly addr_info?: readonly { readonly local?: string; readonly prefixlen?: number }[];
}

async function addresses(...filter: string[]): Promise<Addresses[]> {
  const { stdout } = await run('ip', ['-6', '-json', 'address', 'show', ...filter]);
  return stdout.trim() === '' ? [] : (JSON.parse(stdout) as Addresses[]);
}

/** Interfaces that have such an address now. */
export async function routedInterfaces(): Promise<string[]> {
  const found = await addresses('scope', 'global', 'dynamic');
  return found.flatMap(({ ifname, addr_info: all = [] }) => (ifname && all.length > 0 ? [ifname] : []));
}

/** Has those that lack their address ask the routers for it: the kernel does so when it gets its only link-local address. */
export async function askRouters(names: Iterable<string>): Promise<void> {
  const present = await routedInterfaces();
  for (const name of [...names].filter((one) => interfaceExists(one) && !present.includes(one))) {
    const [own] = await addresses('dev', name, 'scope', 'link');
    const lines = (own?.addr_info ?? []).flatMap(({ local, prefixlen }) => {
      const address = `${local}/${prefixlen} dev ${name}`;
      return [`address delete ${address}`, `address add ${address}`];
    });
    await run('ip', ['-batch', '-'], { input: `${lines.join('\n')}\n` });
  }
}
