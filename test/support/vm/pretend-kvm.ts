import { once } from 'node:events';
import { renameSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { createInterface } from 'node:readline';

/**
 * Relays the QMP socket of a running VM and reports KVM as enabled, so that the node lets the VM run while it copies the
 * memory. The relay lasts until the test process exits.
 */
export async function pretendKvm(socket: string): Promise<void> {
  renameSync(socket, `${socket}-real`);
  const server = createServer((client) => {
    const qemu = connect(`${socket}-real`);
    client.pipe(qemu);
    createInterface({ input: qemu })
      .on('error', () => {})
      .on('line', (line) =>
        client.write(`${line.replace('"enabled": false, "present"', '"enabled": true, "present"')}\n`),
      );
    qemu.on('error', () => {}).on('close', () => client.end());
    client.on('error', () => {}).on('close', () => qemu.destroy());
  });
  await once(server.listen(socket).unref(), 'listening');
}
