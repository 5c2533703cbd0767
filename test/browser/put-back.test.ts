/** Puts files of a backup back into a running container, which has only BusyBox. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import { type ContainerLab, openContainerLab } from '../support/containers/containers.ts';

const vmid = 200;
let lab: ContainerLab;
let browser: Browser | undefined;
let volume: string;

const inside = (command: string) => lab.inside(vmid, command);
const putBack = (path: string) =>
  lab.admin.run('POST', `${lab.node.path}/vzdump/restore-file`, { vmid, volume, path });

beforeAll(async () => {
  lab = await openContainerLab('putback1');
  await lab.create(vmid, { start: 1 });
  await inside(`mkdir -p /site/sub /site/gone; cd /site; echo good >page; echo deep >'sub/a b'; echo lost >gone/.file
    ln -s page link; chown 33:34 page; chmod 640 page; echo end | dd of=sparse bs=1024 seek=3000; cp sparse /tmp/sparse
    mkdir -p '/odd/end\n'; echo kept >'/odd/end\n/a\nb'`);
  await lab.admin.run('POST', `${lab.node.path}/vzdump`, { vmid, storage: 'local', mode: 'stop' }, 120);
  const backups = await lab.admin.get<{ volid: string }[]>(`${lab.node.path}/storage/local/content`, {
    content: 'backup',
  });
  volume = backups[0]?.volid ?? '';
}, 400_000);

afterAll(async () => {
  await browser?.close();
  await lab?.close();
});

test('the Web UI puts a file back with its owner and mode, and keeps the replaced one', async () => {
  await inside('rm /site/page; echo broken >/site/page');
  browser = await openBrowser();
  const { page } = await openPage(browser);
  await logInByForm(page, lab.node);
  await page.goto(`${lab.node.url}/lxc/${vmid}/backups`);
  await page.getByRole('button', { name: /^Actions for/ }).click();
  await page.getByRole('menuitem', { name: 'Restore files' }).click();
  await page.getByRole('button', { name: 'site', exact: true }).click();
  await page.getByRole('row', { name: /^page/ }).getByRole('button', { name: 'Put back' }).click();
  await screenshot(page, 'e2e/put-back');
  await page
    .getByRole('dialog', { name: /Put back into/ })
    .getByRole('button', { name: 'Put back' })
    .click();
  await expect.poll(() => inside('cat /site/page'), { timeout: 60_000 }).toBe('good');
  expect(await inside('stat -c "%u:%g %a" /site/page; cat /site/.ryokan-replaced-*/old/page')).toBe(
    '33:34 640\nbroken',
  );
}, 180_000);

test('a folder is merged with the present one', async () => {
  await inside(
    `cd /site; rm -r gone link sparse; mkdir link; echo mine >link/x; echo changed >'sub/a b'; echo new >sub/new`,
  );
  await putBack('/site');
  expect(await inside(`cd /site; cmp sparse /tmp/sparse && cat 'sub/a b' sub/new gone/.file link`)).toBe(
    'deep\nnew\nlost\ngood',
  );
  expect(
    await inside(
      `cd /site; cat .ryokan-*/old/site/link/x .ryokan-*/old/site/sub/a*; ls .ryokan-* | grep -c new || :`,
    ),
  ).toBe('mine\nchanged\n0');
}, 120_000);

test.each(['/odd/end\n/a\nb', '/odd/end\n'])(
  'puts back the path %j, which has a newline',
  async (path) => {
    await inside(`echo changed >'/odd/end\n/a\nb'`);
    await putBack(path);
    expect(await inside(`cat '/odd/end\n/a\nb'`)).toBe('kept');
  },
  120_000,
);

test('refuses a path that is missing, that is now a link, or whose container is stopped', async () => {
  await expect(putBack('/site/../etc')).rejects.toThrow('not a path in a backup');
  await expect(putBack('/site/none')).rejects.toThrow('site/none');
  await inside('rm -r /site/sub; ln -s /etc /site/sub');
  await expect(putBack('/site/sub/a b')).rejects.toThrow('is now a link to /etc');
  await lab.power(vmid, 'stop');
  await expect(putBack('/site/page')).rejects.toThrow('Start it first');
}, 120_000);
