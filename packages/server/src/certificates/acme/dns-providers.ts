/** Finds the DNS provider scripts of acme.sh, whose names and variables the plugins of Proxmox VE use too. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty } from '../../host/files.ts';

/** A copy in /usr/local takes precedence over the Debian package. Tests set `RYOKAN_ACME_SH`. */
function acmeShFolder(): string {
  const local = '/usr/local/share/acme.sh';
  return process.env.RYOKAN_ACME_SH ?? (existsSync(local) ? local : '/usr/share/acme.sh');
}

/** Returns the paths of acme.sh and of the provider's script. Throws 'unsupported' if one is missing. */
export function requireProviderScripts(api: string): [library: string, provider: string] {
  const folder = acmeShFolder();
  const library = join(folder, 'acme.sh');
  const provider = join(folder, 'dnsapi', `dns_${api}.sh`);
  if (!existsSync(library))
    throw new RyokanError(
      'unsupported',
      msg`[certificate.noAcmeSh] DNS challenges need acme.sh, which is not installed. Run 'apt install acme.sh' on the node`,
    );
  if (!/^\w+$/.test(api) || !existsSync(provider))
    throw new RyokanError(
      'unsupported',
      msg`[certificate.noProvider] the installed acme.sh has no DNS provider '${api}'. Check the name, or update acme.sh`,
    );
  return [library, provider];
}

export async function listDnsProviders() {
  const folder = join(acmeShFolder(), 'dnsapi');
  const providers = [];
  for (const file of readDirOrEmpty(folder).sort()) {
    const id = /^dns_([a-z0-9_]+)\.sh$/.exec(file)?.[1];
    if (id === undefined) continue;
    const schema = parseProviderInfo(id, await readFile(join(folder, file), 'utf8'));
    providers.push({ id, name: schema.name, type: 'dns', schema });
  }
  return providers;
}

/** Parses the variable `dns_ID_info`: a title line, then sections whose items are indented by one space. */
export function parseProviderInfo(id: string, script: string) {
  const [title, ...lines] = (/^dns_\w+_info='([^']*)'/m.exec(script)?.[1] ?? '').split('\n');
  const fields: Record<string, { description: string; type: string }> = {};
  let isOptions = false;
  for (const line of lines) {
    const [, name, description = ''] = /^ (\w+) ?(.*)$/.exec(line) ?? [];
    if (!line.startsWith(' ')) isOptions = line.startsWith('Options');
    else if (isOptions && name !== undefined) fields[name] = { description, type: 'string' };
  }
  return { name: title?.trim() || id, fields };
}
