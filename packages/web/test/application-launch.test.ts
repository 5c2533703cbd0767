/** The launch of an application and the logins of registries, in a mock cluster. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

/** Returns the parameters of the request that a button sends. */
async function submit(page: Page, name: string, verb: string): Promise<URLSearchParams> {
  const [request] = await Promise.all([
    page.waitForRequest((sent) => sent.method() === verb && !sent.postData()?.includes('dry-run')),
    page.getByRole('button', { name, exact: true, disabled: false }).click(),
  ]);
  return new URLSearchParams(request.postData() ?? '');
}

test('launches an application with variables and a volume, and without a login', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/create');
    await page.getByRole('link', { name: 'Launch application' }).click();
    await page.fill('#name', 'db');
    await page.fill('#image', 'docker pull postgres');
    await page.fill('#env', 'A=1\n\nB=two words\nKEY="a\nb"');
    await page.fill('#publish', '8080:80 53/udp');
    await page.fill('#user', '1000');
    await page.fill('#volume', '/data:8G');
    await page.selectOption('#restart', 'always');
    const sent = await submit(page, 'Launch', 'POST');
    expect(sent.getAll('env')).toEqual(['A=1', 'B=two words', 'KEY=a\nb']);
    expect(sent.getAll('publish')).toEqual(['8080:80', '53/udp']);
    expect(Object.fromEntries(sent)).toMatchObject({
      image: 'postgres:latest',
      volume: '/data:8G',
      restart: 'always',
      user: '1000',
    });
    expect(sent.has('ssh-public-keys')).toBe(false);
  });
});

test('keeps the stored password when a registry login is edited', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/datacenter/images');
    await page.getByRole('button', { name: 'Registry logins' }).click();
    await page.getByRole('button', { name: /ghcr\.io/ }).click();
    await page.getByRole('menuitem', { name: 'Edit' }).click();
    await page.uncheck('#shared');
    const sent = await submit(page, 'Save', 'PUT');
    expect(Object.fromEntries(sent)).toEqual({ shared: '0' });
  });
});
