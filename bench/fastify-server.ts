/** Baseline for the API benchmark: a Fastify HTTPS server whose routes return bodies from memory. */
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import type { fastify as Fastify } from 'fastify';
import type { Role } from './lib/children.ts';

export interface FastifyRequest {
  /** Certificate in PEM format. */
  readonly cert: string;
  readonly key: string;
  /** Maps each route path to the file that holds its response body. */
  readonly routes: Readonly<Record<string, string>>;
}

/** Returns the helper role that starts the server and replies with its port. */
export function fastifyRole(): Role {
  return (message) => serve(message as FastifyRequest);
}

async function serve({ cert, key, routes }: FastifyRequest): Promise<number> {
  // Load Fastify at run time. Only this helper needs it, so `./ryokan bench` does not bundle it.
  const { fastify } = createRequire(import.meta.url)('fastify') as { fastify: typeof Fastify };
  const app = fastify({ https: { cert, key }, logger: false });
  for (const [path, file] of Object.entries(routes)) {
    const body = await readFile(file);
    app.get(path, (_request, reply) => reply.type('application/json;charset=UTF-8').send(body));
  }
  await app.listen({ host: '127.0.0.1', port: 0 });
  return (app.server.address() as AddressInfo).port;
}
