/** Finds the answer: on the ISO, on a labeled partition or on a server. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { AnswerServer, LiveSystem } from '../run/live-system.ts';
import { displayUrl, fetchWithRetries } from './http.ts';
import { answerRequest } from './reports.ts';
import { defaultPartitionLabel, type FetchSettings, isoFiles, parseSettings } from './settings.ts';

/** A USB stick can appear several seconds after the other disks. */
const partitionWaitSeconds = 15;

export async function fetchAnswer(system: LiveSystem): Promise<Buffer> {
  // The live system finds its medium by a label that all copies share, so it may have mounted one that was not booted.
  const media = await system.findMedia();
  if (media.length > 1)
    throw new Error(
      `several installation media are attached, which may have different answers: ${media.join(', ')}. Keep only one and reboot`,
    );
  const settingsFile = join(system.mediumFolder, isoFiles.settings);
  if (!existsSync(settingsFile))
    throw new Error(
      "this ISO is not prepared for an unattended installation. Use 'ryokan installer prepare-iso'",
    );
  const settings = parseSettings(await readFile(settingsFile, 'utf8'));
  if (settings.mode === 'http') return fromServer(settings, system);
  if (settings.mode === 'partition')
    return fromPartition(settings.partitionLabel ?? defaultPartitionLabel, system);
  system.say('Reading the answer from the ISO.');
  return readFile(join(system.mediumFolder, isoFiles.answer));
}

async function fromPartition(label: string, system: LiveSystem): Promise<Buffer> {
  system.say(`Reading the answer from the partition with the label '${label}'.`);
  for (let seconds = 0; seconds < partitionWaitSeconds; seconds++) {
    const folder = await system.mountLabel(label);
    if (folder !== undefined) {
      const path = join(folder, isoFiles.answer);
      if (!existsSync(path))
        throw new Error(`the partition with the label '${label}' has no ${isoFiles.answer}`);
      return readFile(path);
    }
    await system.sleep(1000);
  }
  throw new Error(`no partition has the label '${label}'. Connect the disk that has the answer file`);
}

async function fromServer(settings: FetchSettings, system: LiveSystem): Promise<Buffer> {
  system.say('Requesting an address by DHCP.');
  const offered = await system.requestLease();
  const inventory = await system.probeNetwork();
  if (!inventory.dhcp)
    throw new Error('cannot reach the answer server, because no DHCP server has responded');
  const server =
    [settings, offered].find(({ url }) => url) ?? (await serverInDns(inventory.dhcp.domain, system));
  if (server.url === undefined)
    throw new Error(
      'the URL of the answer server is not on the ISO, in DHCP option 250 or in the TXT record ' +
        `proxmox-auto-installer.${inventory.dhcp.domain ?? 'DOMAIN'}.`,
    );
  system.say(`Requesting the answer from ${displayUrl(server.url)}.`);
  const headers = {
    accept: 'application/json, application/toml;q=0.5',
    ...(settings.token ? { authorization: `Bearer ${settings.token}` } : {}),
  };
  const fingerprint = settings.fingerprint ?? server.fingerprint;
  return fetchWithRetries({ url: server.url, fingerprint, headers, json: answerRequest(inventory) }, system);
}

async function serverInDns(domain: string | undefined, system: LiveSystem): Promise<AnswerServer> {
  const url = domain && (await system.lookUpText(`proxmox-auto-installer.${domain}`));
  if (!url) return {};
  return { url, fingerprint: await system.lookUpText(`proxmox-auto-installer-cert-fingerprint.${domain}`) };
}
