/** Launches Debian's Chromium for tests, headless and with background networking disabled. */
import { type Browser, chromium, type Request } from 'playwright-core';

export const chromiumPath = process.env.CHROMIUM ?? '/usr/bin/chromium';

export function launchBrowser(): Promise<Browser> {
  return chromium.launch({
    executablePath: chromiumPath,
    args: [
      '--headless',
      '--no-sandbox',
      '--disable-gpu',
      '--disable-quic',
      '--no-first-run',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
    ],
  });
}

/** Destructive dialogs send their request as a dry run first. */
export const isDryRun = (request: Request): boolean => /dry-run/.test(request.url() + request.postData());
