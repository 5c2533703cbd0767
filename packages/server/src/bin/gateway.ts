/**
 * Entry point of the gateway, the unprivileged process that parses all network input. The daemon starts it as
 * user `ryokan` and passes the certificate and key on stdin, so the gateway needs no access to keys on disk.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import { runGatewayServer } from '../gateway/server.ts';
import { compactHeapWhenIdle } from '../host/process/heap-tuning.ts';

compactHeapWhenIdle();

await runGatewayServer().catch((error: unknown) => {
  process.stderr.write(`the gateway cannot start: ${messageOf(error)}\n`);
  process.exit(1);
});
