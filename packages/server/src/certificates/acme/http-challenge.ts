/** Responds to HTTP challenges (RFC 8555, section 8.3). Port 80 is open only during a validation. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { acmeChallengePort } from '../../host/net/ports.ts';

/** `responses` maps each token to its key authorization. Returns a function that closes the port. */
export async function serveHttpChallenges(responses: ReadonlyMap<string, string>): Promise<() => void> {
  const server = createServer({ requestTimeout: 10_000, headersTimeout: 10_000 }, (request, response) => {
    const token = /^\/\.well-known\/acme-challenge\/([\w-]+)$/.exec(request.url ?? '')?.[1];
    const body = responses.get(token ?? '');
    response.writeHead(body === undefined ? 404 : 200, { 'Content-Type': 'text/plain', Connection: 'close' });
    response.end(body);
  });
  server.maxConnections = 256;
  try {
    // Listens on all addresses, because the domain may resolve to another one than the API uses.
    await once(server.listen(acmeChallengePort), 'listening');
  } catch (cause) {
    throw new RyokanError(
      'state',
      msg`[certificate.portInUse] cannot listen on port 80 for the HTTP challenge: ${textOf(cause)}. Stop the program that uses the port, or use a DNS plugin`,
      { cause },
    );
  }
  return () => {
    server.close();
    server.closeAllConnections();
  };
}
