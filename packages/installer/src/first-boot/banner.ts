/** The text above the login prompt of the console. */
import { lookup } from 'node:dns/promises';
import { mkdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { pathsOf, storedSettings } from '@ryokan/admin/node-settings.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import { writeFileAtomic } from '@ryokan/server/host/files.ts';
import { presentedFingerprint } from '@ryokan/server/host/net/connector.ts';
import { type Context, retry } from './context.ts';
import { bannerFile } from './state.ts';

/** The fingerprint takes two lines, because a console has 80 columns. */
export function bannerText(url: string, fingerprint: string, notice?: string): string {
  const lines = [
    'Welcome to Ryokan. Open this address in a browser and log in as root:',
    '',
    `  ${url}`,
    '',
    'Follow the first steps there, and store the node recovery key elsewhere.',
    '',
    'SHA-256 fingerprint of the certificate:',
    '',
    `  ${fingerprint.slice(0, 48)}`,
    `  ${fingerprint.slice(48)}`,
    ...(notice === undefined ? [] : ['', notice]),
  ];
  return `${lines.join('\n')}\n\n`;
}

export async function showBanner(context: Context, notice?: string): Promise<void> {
  const { port = 8006, listen = '::' } = (storedSettings(pathsOf(undefined)) ?? {}) as {
    port?: number;
    listen?: string;
  };
  const isWildcard = ['::', '0.0.0.0'].includes(listen);
  const address = isWildcard ? (await lookup(hostname())).address : listen;
  const fingerprint = await retry(context, 120, () =>
    // Asks the node itself, so that the fingerprint is the one that a browser gets, even with a custom certificate.
    presentedFingerprint(isWildcard ? '127.0.0.1' : listen, port, { timeoutMs: 30_000 }),
  );
  await mkdir(dirname(bannerFile), { recursive: true });
  await writeFileAtomic(bannerFile, bannerText(`https://${urlHost(address)}:${port}/`, fingerprint, notice));
  await context.run('agetty', ['--reload']);
}
