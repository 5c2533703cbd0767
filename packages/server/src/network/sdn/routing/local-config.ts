/** Merges the administrator's /etc/frr/frr.conf.local into the generated configuration, as Proxmox VE does. */
import type { FrrBlock } from './frr-config.ts';
import type { Router } from './router.ts';

const contextHeader = /^(?:router|vrf|interface) \S|^route-map \S+ (?:permit|deny) \d+$/;
/** These are global wherever they appear. */
const listEntry =
  /^(?:(?:ip|ipv6) prefix-list|(?:ipv6 )?access-list|bgp (?:large-|ext)?community-list|bgp as-path access-list) /;

/** FRR starts each saved file with these. Another profile would make the next reload reset the BGP timers and policy. */
const fileHeader = /^frr (?:version|defaults) /;

interface Context {
  readonly header: string;
  readonly lines: string[];
}

/**
 * Adds the contexts of the file to those of `router`. Returns the remaining lines unchanged, because they can belong to
 * contexts that only FRR knows, such as `bfd`.
 */
export function mergeLocalConfig(router: Router, text: string): string {
  const { contexts, others } = splitContexts(text);
  const [entries, merged] = [contexts.filter(mapNameOf), contexts.filter((context) => !mapNameOf(context))];
  for (const context of merged) mergeContext(router.frr, context);
  // The numbers in a route map of the API are the user's own, so the file can refer to them.
  for (const [name = '', own] of Map.groupBy(entries, mapNameOf))
    if (router.config.routeMaps.some((entry) => entry['route-map-id'] === name))
      for (const entry of own) mergeContext(router.frr, entry);
    else appendRouteMap(router, name, own);
  return others.map((line) => `${line}\n`).join('');
}

const mapNameOf = ({ header }: Context): string | undefined => /^route-map (\S+)/.exec(header)?.[1];

function splitContexts(text: string): { contexts: Context[]; others: string[] } {
  const contexts: Context[] = [];
  const others: string[] = [];
  let open: Context | undefined;
  let isBodyIndented = false;
  let isInOther = false;
  for (const raw of text.split('\n')) {
    const line = raw.trim().replace(/\s+/g, ' ');
    if (/^(?:[!#]|$|end$)/.test(line) || fileHeader.test(line)) continue;
    const isIndented = /^[ \t]/.test(raw);
    if (contextHeader.test(line) && !(isIndented && (isInOther || open))) {
      open = { header: line, lines: [] };
      contexts.push(open);
      [isBodyIndented, isInOther] = [false, false];
    } else if (listEntry.test(line)) others.push(line);
    else if (open && (line === 'exit-vrf' || (line === 'exit' && !(isIndented && isNested(open)))))
      open = undefined;
    // `exit` is optional, so a global line can follow directly.
    else if (open && (isIndented || !isBodyIndented || /^(?:exit-|address-family )/.test(line))) {
      open.lines.push(line);
      isBodyIndented ||= isIndented;
    } else {
      open = undefined;
      isInOther = isIndented || line !== 'exit';
      others.push(raw.trimEnd());
    }
  }
  return { contexts, others };
}

const isNested = ({ lines }: Context): boolean =>
  lines.some((line) => /^(?:address-family |segment-routing srv6$|rpki$|bmp targets )/.test(line));

function mergeContext(frr: FrrBlock, { header, lines }: Context): void {
  const context = frr.block(header.replace(/ vrf default$/, ''));
  let family: FrrBlock | undefined;
  let vni: FrrBlock | undefined;
  for (const line of lines)
    if (line.startsWith('address-family '))
      [family, vni] = [context.block(line.replace(/ipv[46]$/, '$& unicast')), undefined];
    else if (family && /^vni \d+$/.test(line)) vni = family.block(line);
    else if (vni && (line === 'exit-vni' || line === 'exit')) vni = undefined;
    else if (line === 'exit-address-family' || (family && line === 'exit'))
      [family, vni] = [undefined, undefined];
    else (vni ?? family ?? context).append(line);
}

/** The entries follow the generated ones in the order of the file, whatever their numbers. */
function appendRouteMap(router: Router, name: string, entries: readonly Context[]): void {
  const first = router.routeMapLength(name) + 1;
  const renumber = (_line: string, jump: string, target: string) => {
    const index = entries.findIndex(({ header }) => Number(header.split(' ')[3]) >= Number(target));
    return `${jump} ${first + (index < 0 ? entries.length : index)}`;
  };
  for (const { header, lines } of entries) {
    const entry = router.routeMap(name, header.split(' ')[2] === 'deny' ? 'deny' : 'permit');
    for (const line of lines) entry.append(line.replace(/^(on-match goto|continue) (\d+)$/, renumber));
  }
}
