/**
 * Prepares User-Mode Linux nodes for Ceph. They query the cluster's usage and ID all the time, and starting Python for that
 * would fill their only CPU, so they read stored responses from the folder `shared`.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { CephCluster } from './ceph-cluster.ts';

export const cephBootScript = (shared: string): string => `
modprobe -a rbd cbc
cat > /usr/sbin/ceph << 'END'
#!/bin/sh
case "$*" in
  *' df detail '*) exec cat ${shared}/ceph-df ;;
  *' fsid '*) exec cat ${shared}/ceph-fsid ;;
esac
exec /usr/bin/ceph "$@"
END
chmod +x /usr/sbin/ceph`;

export async function storeCephResponses(ceph: CephCluster, shared: string): Promise<void> {
  for (const command of [['df', 'detail'], ['fsid']])
    await writeFile(join(shared, `ceph-${command[0]}`), await ceph.ceph(...command, '--format', 'json'));
}
