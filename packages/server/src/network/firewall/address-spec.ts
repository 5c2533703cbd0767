/**
 * Parses the source and destination fields of firewall rules, which contain addresses, aliases or IP sets.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type IpRange, parseRange } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';

/**
 * Where a name is defined: `dc` is the datacenter's firewall config and `guest` the guest's. An unscoped name
 * is looked up in the guest's config first. `sdn` has the generated IP sets.
 */
export type Scope = 'dc' | 'guest' | 'sdn';

export type AddressPart =
  | { readonly kind: 'range'; readonly range: IpRange }
  | { readonly kind: 'alias' | 'ipset'; readonly scope: Scope | undefined; readonly name: string };

const namePattern = /^(?:(dc|guest|sdn)\/)?([A-Za-z][\w-]+)$/;

/**
 * Splits a value such as `192.0.2.1,198.51.100.0/24`, `dc/office` or `+guest/blocked` into its parts. Throws
 * on invalid input.
 */
export function splitAddresses(text: string): AddressPart[] {
  const parts = text.split(',').map(parsePart);
  if (parts.length > 1 && parts.some((part) => part.kind === 'ipset')) {
    throw new RyokanError(
      'parameter',
      msg`[firewall.setNotAlone] '${text}': an IP set cannot be combined with other addresses. Add them to the IP set`,
    );
  }
  return parts;
}

function parsePart(text: string): AddressPart {
  const range = parseRange(text);
  if (range) return { kind: 'range', range };
  const isSet = text.startsWith('+');
  const [, scope, name] = namePattern.exec(isSet ? text.slice(1) : text) ?? [];
  if (name === undefined) {
    throw new RyokanError(
      'parameter',
      msg`[firewall.badAddress] '${text}' is not an address, network, address range, alias or IP set (+NAME)`,
    );
  }
  return { kind: isSet ? 'ipset' : 'alias', scope: scope as Scope | undefined, name };
}

/** Parses an IP set entry, which is an address, a network or an alias. Throws on anything else. */
export function parseSetAddress(text: string): AddressPart {
  const part = parsePart(text);
  if (part.kind === 'ipset' || (text.includes('-') && part.kind === 'range')) {
    throw new RyokanError(
      'parameter',
      msg`[firewall.badMember] '${text}' cannot be added to an IP set. Specify an address, a network or an alias`,
    );
  }
  return part;
}
