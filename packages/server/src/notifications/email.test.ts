/** Tests the recipients of repeated emails, and the certificate check, against a mock mail server. */
import { readFile, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../host/process/exec.ts';
import { requireSection } from './config.ts';
import { retryDelivery, sendTest } from './outbox.ts';
import { mailReceiver, notificationTestbed } from './testing/notification-testbed.ts';

/** Sends one email to two addresses, of which the server answers the second with `reply`. */
async function afterRefusal(reply: string) {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  await bed.add('smtp', 'office', { ...mail.values, mailto: ['ok@example.com', 'typo@example.com'] });
  mail.replies.set('typo@', reply);
  await bed.notify();
  await bed.flush();
  mail.lines.length = 0;
  /** Changes the addresses, repeats the email, and returns its recipients. */
  const repeatWith = async (mailto: readonly string[]) => {
    await bed.change('smtp', 'office', { mailto });
    const [failed] = (await bed.history()).filter(({ status }) => status === 'failed');
    if (failed) await retryDelivery(bed.root, failed.id);
    await bed.flush(60);
    return mail.lines.flatMap((line) => /^RCPT TO:<(.*)>/.exec(line)?.[1] ?? []);
  };
  return { bed, mail, repeatWith };
}

test.each(['450 domain not found', '550 no such user'])(
  'repeats an email to the corrected address after %s',
  async (reply) => {
    const { bed, repeatWith } = await afterRefusal(reply);
    expect(await repeatWith(['ok@example.com', 'it@example.com'])).toEqual(['it@example.com']);
    expect(await bed.history()).toMatchObject([{ status: 'delivered', recipients: ['it@example.com'] }]);
  },
);

test('does not repeat an email to an address that was removed from the target', async () => {
  const { bed, mail, repeatWith } = await afterRefusal('452 mailbox full');
  mail.replies.clear();
  expect(await repeatWith(['ok@example.com'])).toEqual([]);
  expect(await bed.history()).toMatchObject([
    { status: 'failed', recipients: ['typo@example.com'], error: expect.stringContaining('no longer') },
  ]);
});

test('sends an email to a local user without a domain', async () => {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  await bed.add('smtp', 'office', { ...mail.values, mailto: ['root'] });
  await bed.notify();
  await bed.flush();
  expect(mail.lines).toContain('RCPT TO:<root>');
  expect(await bed.history()).toMatchObject([{ status: 'delivered' }]);
});

test('reports a malformed sender at once instead of retrying', async () => {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  await bed.add('smtp', 'office', { ...mail.values, 'from-address': 'a@b@c', mailto: ['it@example.com'] });
  await bed.notify();
  await bed.flush();
  expect(await bed.history()).toMatchObject([{ status: 'failed', error: expect.stringContaining('a@b@c') }]);
});

test('trusts a mail server whose certificate authority the node trusts', async () => {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  const [key, cert] = [join(bed.root, 'key.pem'), join(bed.root, 'cert.pem')];
  await run('openssl', [
    ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'],
    ...['-subj', '/CN=test', '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', key, '-out', cert],
  ]);
  const secure = createServer({ key: await readFile(key), cert: await readFile(cert) }, (client) => {
    const plain = connect(mail.values.port, '127.0.0.1').on('error', () => client.destroy());
    client.on('error', () => plain.destroy());
    client.pipe(plain).pipe(client);
  });
  await new Promise<void>((resolve) => secure.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void secure.close());
  const { port } = secure.address() as AddressInfo;
  await bed.add('smtp', 'office', { ...mail.values, port, mode: 'tls', mailto: ['it@example.com'] });
  const send = () =>
    sendTest({ store: bed.store, paths: bed }, requireSection(bed.store, 'smtp', 'office'), 'one');
  await expect(send()).rejects.toThrow('certificate');
  vi.stubEnv('SSL_CERT_FILE', cert);
  onTestFinished(() => void vi.unstubAllEnvs());
  await send();
  expect(mail.lines).toContain('RCPT TO:<it@example.com>');
});

test('greets with the full host name', async () => {
  const [bed, mail] = await Promise.all([notificationTestbed(), mailReceiver()]);
  const name = hostname().includes('.') ? hostname() : `${hostname()}.example.com`;
  await writeFile(join(bed.root, 'hosts'), `127.0.1.1 ${name} ${hostname()}\n`);
  vi.stubEnv('RYOKAN_ETC', bed.root);
  onTestFinished(() => void vi.unstubAllEnvs());
  await bed.add('smtp', 'office', { ...mail.values, mailto: ['it@example.com'] });
  await bed.notify();
  await bed.flush();
  expect(mail.lines[0]).toBe(`EHLO ${name}`);
});
