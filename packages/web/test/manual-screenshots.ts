/**
 * Takes the screenshots of the manual in both languages, from the built Web UI and the sample data of the mock server.
 * `./ryokan screenshots` runs this program.
 *
 * Usage: node manual-screenshots.js DIST OUTPUT
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startMockServer } from '../dev/mock-server.ts';
import { launchBrowser } from './browser.ts';

/** Maps the name of each image to its page. */
const shots = {
  summary: '/datacenter/summary',
  network: '/node/pve1/network',
  guest: '/qemu/100/summary',
  backups: '/datacenter/backups',
};

const [dist = '', output = ''] = process.argv.slice(2);
const server = await startMockServer({ guests: 12, dist });
const browser = await launchBrowser();
try {
  for (const language of ['en', 'ja']) {
    const context = await browser.newContext({
      viewport: { width: 1366, height: 768 },
      locale: language,
      timezoneId: 'UTC',
      colorScheme: 'light',
      reducedMotion: 'reduce',
    });
    const page = await context.newPage();
    const devTools = await context.newCDPSession(page);
    await page.goto(`${server.url}/login`);
    await page.fill('#user', 'root');
    await page.fill('#password', 'x');
    await page.selectOption('#realm', 'pam');
    await page.click('button[type=submit]');
    await page.waitForURL('**/datacenter/**');
    for (const [name, path] of Object.entries(shots)) {
      await page.goto(`${server.url}${path}`);
      await page.locator('h1').waitFor();
      await page.waitForFunction(() => !document.querySelector('.ry-skeleton'));
      // Charts are drawn after their code has loaded.
      await page.waitForTimeout(1000);
      const file = join(output, `${name}${language === 'ja' ? '.ja' : ''}.webp`);
      // Playwright cannot write WebP, which is less than half the size of PNG.
      const { data } = await devTools.send('Page.captureScreenshot', { format: 'webp', quality: 75 });
      writeFileSync(file, data, 'base64');
      console.log(`wrote ${file}`);
    }
    await context.close();
  }
} finally {
  await browser.close();
  await server.close();
}
