/** Imitations of the servers that a node contacts, and a proxy with a password. They need a private network namespace. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  createServer as createHttpServer,
  type IncomingMessage,
  type RequestListener,
  request,
} from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { TestBackupServer } from '../../../packages/server/src/storage/datastore/pbs/testing/server-testbed.ts';

export const proxyUrl = 'http://node:p%40ss@127.0.0.1:3128';
/** Larger than the buffer of a bulk download. */
export const disk = Buffer.alloc(1024 ** 2 + 1000, 'disk data');
export const image = Buffer.from('image');

const web: RequestListener = ({ url = '', headers, socket }, response) => {
  if (headers['proxy-authorization']) response.writeHead(400).end('the password of the proxy has leaked');
  else if (url.endsWith('/openid-configuration'))
    response
      .writeHead(200, { 'content-type': 'application/json' })
      .end(JSON.stringify({ issuer: `${socket.localPort === 443 ? 'https' : 'http'}://${headers.host}` }));
  else if (url === '/SHA256SUMS')
    response.end(`${createHash('sha256').update(image).digest('hex')}  image.qcow2\n`);
  else if (url === '/image.qcow2') response.end(image);
  else if (url === '/disk')
    response
      .writeHead(206, { 'content-length': disk.length, 'content-range': `bytes 0-${disk.length - 1}/*` })
      .end(disk);
  else response.end('{"data":"ok"}');
};

function relay(client: Duplex, port: number): void {
  const upstream = connect(port, '127.0.0.1').on('error', () => client.destroy());
  client
    .on('error', () => upstream.destroy())
    .pipe(upstream)
    .pipe(client);
}

/** The proxy takes every name for this machine, but like many it refuses to connect back to the LAN. */
function proxy(requests: string[]) {
  const statusFor = ({ headers, url = '' }: IncomingMessage) => {
    requests.push(url);
    if (headers['proxy-authorization'] !== `Basic ${btoa('node:p@ss')}`) return 407;
    return url.includes('lan.test') ? 403 : 200;
  };
  return createHttpServer((incoming, response) => {
    const status = statusFor(incoming);
    if (status !== 200) return void response.writeHead(status).end();
    const { pathname, search } = new URL(incoming.url ?? '');
    const { 'proxy-authorization': _, ...headers } = incoming.headers;
    const options = { host: '127.0.0.1', method: incoming.method, path: pathname + search, headers };
    incoming.pipe(
      request(options, (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))),
    );
  }).on('connect', (incoming, client) => {
    const status = statusFor(incoming);
    client.on('error', () => {}).write(`HTTP/1.1 ${status} Status\r\n\r\n`);
    if (status === 200) relay(client, Number(incoming.url?.split(':').at(-1)));
    else client.end();
  });
}

function smtp(socket: Socket): void {
  let isData = false;
  socket.write('220 ready\r\n');
  createInterface({ input: socket })
    .on('error', () => {})
    .on('line', (line) => {
      if (isData && line !== '.') return;
      isData = line === 'DATA';
      socket.write(isData ? '354 continue\r\n' : '250 ok\r\n');
    });
}

/** Answers the first request with an empty search result. Its fifth byte is the message ID. */
const ldap = (socket: Socket) =>
  socket
    .on('error', () => {})
    .once('data', (data: Buffer) => {
      socket.write(Buffer.from([0x30, 12, 2, 1, data.readUInt8(4), 0x65, 7, 10, 1, 0, 4, 0, 4, 0]));
    });

/** `pem` has the key and the certificate. */
export async function startOutsideServers(pem: string) {
  const credentials = { key: pem, cert: pem };
  const backupServer = await TestBackupServer.start(credentials);
  const proxyRequests: string[] = [];
  const servers = [
    createHttpServer(web).listen(80),
    createHttpsServer(credentials, web).listen(443),
    createServer((socket) => relay(socket, backupServer.port)).listen(8007),
    createServer(smtp).listen(25),
    createServer(ldap).listen(389),
    createServer((socket) => socket.on('error', () => {}).resume()).listen(2003),
    proxy(proxyRequests).listen(3128, '127.0.0.1'),
  ];
  await Promise.all(servers.map((server) => server.listening || once(server, 'listening')));
  return { backupServer, proxyRequests };
}
