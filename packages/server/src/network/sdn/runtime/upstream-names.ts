/**
 * Keeps guests from hiding DNS names of the site. dnsmasq answers from its own records before it forwards a query, so
 * the node looks up each guest's name on its DNS servers before it is published, and again from time to time.
 */
import { Resolver } from 'node:dns/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Type } from '@ryokan/api/schema/types.ts';
import pLimit from 'p-limit';
import { defineStateFile } from '../../../host/records/state-file.ts';

/** The addresses by name, from the last response. They outlast a restart during an outage of the servers. */
const answersFile = defineStateFile<Record<string, string[]>, string>({
  path: (folder) => join(folder, 'upstream-names.json'),
  schema: Type.Record(Type.String(), Type.Array(Type.String())),
  onDamage: 'reset',
});

const maxConcurrentLookups = 16;
const queryTimeoutMs = 2000;
/** DHCP waits this long for the lookup of a new name. A later response takes effect in the next round. */
const maxWaitMs = 1000;
const minRecheckMs = 10_000;
/** Stretches the interval for many guests, which limits the load on the servers to five names per second. */
const recheckMsPerName = 200;

/** A server that refuses a query would not give the guests an address either. */
const negativeCodes = ['ENOTFOUND', 'ENODATA', 'EREFUSED'];

const domainOf = (name: string): string => name.slice(name.indexOf('.') + 1);
/** Only a wildcard record matches this name. */
const wildcardProbe = (name: string): string => `ryokan-wildcard-probe.${domainOf(name)}`;

/** Returns the addresses of a name on one server, or undefined if the server fails. */
async function query(server: string, name: string): Promise<string[] | undefined> {
  try {
    const resolver = new Resolver({ timeout: queryTimeoutMs, tries: 1 });
    resolver.setServers([server]);
    const orNone = (error: NodeJS.ErrnoException) => {
      if (negativeCodes.includes(error.code ?? '')) return [];
      throw error;
    };
    const addresses = await resolver.resolve4(name).catch(orNone);
    return addresses.length > 0 ? addresses : await resolver.resolve6(name).catch(orNone);
  } catch {
    return undefined;
  }
}

export class UpstreamNames {
  readonly #answers: Map<string, string[]>;
  /** The end of each name's last lookup, or infinity while one is running. */
  readonly #checkedAt = new Map<string, number>();
  readonly #unanswered = new Set<string>();
  readonly #limit = pLimit(maxConcurrentLookups);

  constructor(private readonly folder: string) {
    this.#answers = new Map(Object.entries(answersFile.read(folder) ?? {}));
  }

  /** Looks up the names that are new or due. */
  async refresh(
    guestNames: readonly string[],
    servers: readonly string[],
    now = performance.now(),
  ): Promise<void> {
    const names = new Set(guestNames.flatMap((name) => [wildcardProbe(name), name]));
    for (const known of [this.#answers, this.#checkedAt, this.#unanswered])
      for (const name of known.keys()) if (!names.has(name)) known.delete(name);
    const intervalMs = Math.max(minRecheckMs, names.size * recheckMsPerName);
    const due = [...names].filter((name) => now - (this.#checkedAt.get(name) ?? -intervalMs) >= intervalMs);
    const lookups = due.map((name) => this.#lookUp(name, servers));
    if (due.length > 0)
      await Promise.race([Promise.all(lookups), sleep(maxWaitMs, undefined, { ref: false })]);
    const answers = Object.fromEntries(this.#answers);
    // A full disk must not stop DHCP, and the next round writes the file again.
    if (!isDeepStrictEqual(answers, answersFile.read(this.folder) ?? {}))
      await answersFile.write(this.folder, answers).catch(() => {});
  }

  /**
   * Returns true if the name exists upstream or may do so. A name that resolves like the domain's wildcard may still be
   * in use, so only a guest that is not delegated to a user can have it.
   */
  isTaken(name: string, isDelegated: () => boolean): boolean {
    const wildcard = this.#answers.get(wildcardProbe(name));
    const addresses = this.#answers.get(name);
    // Servers that have never responded for the domain, as at a site without a connection, have no names to hide.
    if (!addresses) return wildcard !== undefined || !this.#unanswered.has(name);
    if (addresses.length === 0) return false;
    return !addresses.some((address) => wildcard?.includes(address)) || isDelegated();
  }

  async #lookUp(name: string, servers: readonly string[]): Promise<void> {
    this.#checkedAt.set(name, Number.POSITIVE_INFINITY);
    const results = await this.#limit(() => Promise.all(servers.map((server) => query(server, name))));
    this.#checkedAt.set(name, performance.now());
    const addresses = [...new Set(results.flatMap((result) => result ?? []))].sort();
    if (results.every((result) => result === undefined)) this.#unanswered.add(name);
    // The server that has failed may be the only one that knows the name.
    else if (addresses.length > 0 || !results.includes(undefined) || !this.#answers.has(name))
      this.#answers.set(name, addresses);
  }
}
