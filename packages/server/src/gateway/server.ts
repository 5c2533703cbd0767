/** Sets up the gateway's servers, which share one port, and its link to the daemon. */
import type { EventEmitter } from 'node:events';
import { createServer as createHttpServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer, type ServerOptions } from 'node:https';
import { createServer } from 'node:net';
import { messageOf } from '@ryokan/api/errors.ts';
import { nodeServerName, nodeWebServerName } from '@ryokan/api/host-port.ts';
import { keepServing, reportUnexpected } from '../host/unexpected-errors.ts';
import { deadline } from '../util/deadline.ts';
import { linesOf } from '../util/lines.ts';
import { consoleUpgrades } from './console.ts';
import { DaemonLink } from './daemon-link.ts';
import { handleRequest, maxHeaderSize, refuseMalformed } from './http.ts';
import { NodeRelay } from './node-relay.ts';
import { recordConnectionStart } from './request-head.ts';
import type { GatewayDynamicSettings, GatewayMessage, GatewaySettings } from './settings.ts';
import { spiceProxy } from './spice-proxy.ts';
import { StaticFiles } from './static-files.ts';
import { tlsRules } from './tls-rules.ts';

/** Timeout for the request headers and for the TLS handshake. */
const headerTimeout = deadline(10_000, 'cpu');

/** Sends a one-line JSON message to the daemon, which does the logging. */
const sendToDaemon = (message: GatewayMessage): void =>
  void process.stdout.write(`${JSON.stringify(message)}\n`);

/** Reads the settings from stdin, starts serving, and then applies the updates that follow on stdin. */
export async function runGatewayServer(): Promise<void> {
  // A write error means that the daemon has exited. This process exits as soon as the daemon link closes.
  process.stdout.on('error', () => {});
  keepServing();
  reportUnexpected((error, where) =>
    sendToDaemon({
      unexpected: {
        where,
        message: messageOf(error),
        stack: error instanceof Error ? error.stack : undefined,
      },
    }),
  );
  const lines = linesOf(process.stdin)[Symbol.asyncIterator]();
  const firstLine = await lines.next();
  // The daemon has exited during its own start.
  if (firstLine.done) return;
  const settings = JSON.parse(firstLine.value) as GatewaySettings;
  let dynamicSettings: GatewayDynamicSettings = settings;
  const link = await DaemonLink.open(settings.socket, () => process.exit(0));
  const files = new StaticFiles(settings.webRoot);
  const relay = new NodeRelay(settings);
  const context = { link, files, relay, spool: settings.spool, node: settings.node };
  const limits = {
    maxHeaderSize,
    headersTimeout: headerTimeout.ms(),
    // Uploads can take hours. Other request bodies have a separate timeout.
    requestTimeout: 0,
    connectionsCheckingInterval: 5_000,
    keepAliveTimeout: 65_000,
  };
  const tlsOptions: ServerOptions = {
    ...limits,
    ...tlsRules,
    ALPNProtocols: ['http/1.1'],
    handshakeTimeout: headerTimeout.ms(),
  };
  const serve = (request: IncomingMessage, response: ServerResponse) => {
    const { hsts } = dynamicSettings;
    if (hsts !== undefined) response.setHeader('Strict-Transport-Security', `max-age=${hsts}`);
    handleRequest(context, request, response);
  };
  const tls = createTlsServer({ ...tlsOptions, ...webPair(settings) }, serve);
  // The daemon identifies the owner of the certificate by its fingerprint.
  const nodeOptions = { ...tlsOptions, requestCert: true, rejectUnauthorized: false };
  const nodes = createTlsServer({ ...nodeOptions, ...identityPair(settings) }, serve);
  const nodesWeb = createTlsServer({ ...nodeOptions, ...webPair(settings) }, serve);
  for (const server of [tls, nodes, nodesWeb]) {
    server.maxHeadersCount = 64;
    server.on('upgrade', consoleUpgrades({ link, relaySocket: settings.relaySocket, nodes: relay }));
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    server.on('clientError', refuseMalformed);
  }
  const plain = createHttpServer(limits, (request, response) => {
    const host = request.headers.host ?? `${settings.node}:${settings.port}`;
    const status = request.method === 'GET' || request.method === 'HEAD' ? 301 : 308;
    response.writeHead(status, { Location: `https://${host}${request.url}`, Connection: 'close' }).end();
  });
  plain.on(
    'connect',
    spiceProxy({ link, relaySocket: settings.relaySocket, identity: () => dynamicSettings }),
  );
  plain.on('clientError', refuseMalformed);
  listen(settings, { tls, nodes, nodesWeb, plain });
  for await (const line of { [Symbol.asyncIterator]: () => lines }) {
    const previous = dynamicSettings;
    dynamicSettings = JSON.parse(line) as GatewayDynamicSettings;
    const web = webPair(dynamicSettings);
    if (web.cert !== webPair(previous).cert)
      for (const server of [tls, nodesWeb]) server.setSecureContext({ ...web, ...tlsRules });
    const identity = identityPair(dynamicSettings);
    if (identity.cert === previous.cert) continue;
    nodes.setSecureContext({ ...identity, ...tlsRules });
    relay.useIdentity(identity);
  }
}

const identityPair = ({ cert, key }: GatewayDynamicSettings) => ({ cert, key });
const webPair = (settings: GatewayDynamicSettings) => settings.web ?? identityPair(settings);

interface Servers {
  readonly tls: EventEmitter;
  readonly nodes: EventEmitter;
  /** For nodes that have pinned the custom certificate. */
  readonly nodesWeb: EventEmitter;
  readonly plain: EventEmitter;
}

/**
 * Serves all protocols on one port. A connection is TLS if its first byte is 22. If the TLS handshake
 * contains `nodeServerName`, the client is another node. Any other connection is plain HTTP. A plain CONNECT
 * request from a SPICE viewer opens a TLS tunnel, and other plain requests are redirected to HTTPS.
 */
function listen(settings: GatewaySettings, { tls, nodes, nodesWeb, plain }: Servers): void {
  const front = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => socket.destroy());
    recordConnectionStart(socket);
    // Close connections that send no data.
    const timer = setTimeout(() => socket.destroy(), headerTimeout.ms());
    socket.once('close', () => clearTimeout(timer));
    socket.once('readable', () => {
      clearTimeout(timer);
      const first: Buffer | null = socket.read();
      if (!first) return;
      socket.unshift(first);
      const nodeServer = first.includes(nodeWebServerName) ? nodesWeb : nodes;
      const server = first[0] !== 22 ? plain : first.includes(nodeServerName) ? nodeServer : tls;
      server.emit('connection', socket);
    });
  });
  front.on('error', (error: NodeJS.ErrnoException) => {
    sendToDaemon({ error: error.code ?? error.message });
    process.exit(1);
  });
  front.listen({ port: settings.port, host: settings.listen }, () => {
    // Node.js enforces headersTimeout only after the 'listening' event. These servers never listen
    // themselves, so emit the event manually.
    for (const server of [tls, nodes, nodesWeb, plain]) server.emit('listening');
    sendToDaemon({ listening: true });
  });
}
