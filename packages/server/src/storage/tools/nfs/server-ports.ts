/** Remembers the NFS ports that each server's portmapper has reported to this process. Fencing cannot wait for a query. */
const ports = new Map<string, ReadonlySet<number>>();

export const nfsPortsOf = (server: string): ReadonlySet<number> => ports.get(server) ?? new Set();

/** Keeps the earlier ports, to which a running QEMU may still be connected. */
export function recordNfsPort(server: string, port: number): void {
  ports.set(server, new Set([...nfsPortsOf(server), port]));
}
