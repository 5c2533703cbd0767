/**
 * Converts the constructs of ifupdown that ifupdown2 lacks. The Debian installer and cloud images write them.
 */
import { interfaceExists } from '../bridge.ts';
import { type IfaceStanza, InterfacesFile } from '../interfaces-file.ts';
import { acceptRaCommand } from './definition.ts';
import { sourcePatterns, sourceStanzas } from './included-files.ts';

/** Rewrites the file so that ifupdown2 sets up what ifupdown did. Idempotent. */
export function convertFromIfupdown(file: InterfacesFile, exists = interfaceExists): void {
  for (const stanza of sourceStanzas(file)) {
    // ifupdown2 reads only the first pattern of a line, and resolves it against its working directory.
    const [first = '', ...more] = stanza.words;
    const isSupported = stanza.keyword === 'source' && first.startsWith('/') && more.length === 0;
    if (!isSupported && first !== '') file.replaceSource(stanza, sourcePatterns(stanza));
  }
  for (const stanza of file.ifaces().filter(isIpv6Auto)) convertIpv6Auto(file, stanza);
  // `ifreload -a` skips interfaces that are only `allow-hotplug`, so it would neither change nor restore them.
  for (const stanza of file.stanzas()) {
    if (stanza.kind !== 'list' || stanza.keyword !== 'allow-hotplug') continue;
    for (const name of stanza.words)
      if (file.ifaces(name).length > 0 && exists(name)) file.setAuto(name, true);
  }
}

export function convertedText(text: string): string {
  const file = InterfacesFile.parse(text);
  convertFromIfupdown(file);
  return file.toString();
}

export const isIpv6Auto = ({ family, method }: IfaceStanza): boolean =>
  family === 'inet6' && method === 'auto';

/**
 * Replaces `inet6 auto` with `acceptRaCommand`. The stanza is merged into the IPv4 one, because ifupdown2 would
 * otherwise also wait for DHCPv6 if IPv4 uses DHCP.
 */
function convertIpv6Auto(file: InterfacesFile, stanza: IfaceStanza): void {
  const ipv4 = file.ifaces(stanza.name).find(({ family }) => family === 'inet');
  const target = ipv4 ?? file.setMethod(stanza, 'manual');
  if (ipv4) {
    for (const { key, value } of file.options(stanza))
      file.setValues(ipv4, key, [...file.values(ipv4, key), value]);
    file.setComments(ipv4, file.comments(ipv4) + file.comments(stanza));
    file.removeIface(stanza);
  }
  const commands = file.values(target, 'up').filter((command) => command !== acceptRaCommand);
  file.setValues(target, 'up', [...commands, acceptRaCommand]);
}
