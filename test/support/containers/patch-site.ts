/** An untouched node whose Debian guests run a small service from an apt repository on the node. */
import { spawn } from 'node:child_process';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { GuestUpdates } from '@ryokan/api/methods/guests/guest-updates.ts';
import { debianSshTemplate } from '../images/debian-ssh-template.ts';
import { waitFor } from '../node/wait.ts';
import { AptRepository } from '../package/apt-repository.ts';
import { startStackNode } from './stack-project.ts';

export type PatchSite = Awaited<ReturnType<typeof startPatchSite>>;

const repositoryPort = 8142;

/** Returns the `postinst` of a version that responds with its number on port 8000. A broken one exits at its start, and one with `lifeSeconds` crashes after that time. */
export const notesService = (
  version: number,
  { isBroken = false, before = '', lifeSeconds = 0 } = {},
) => `${before}
cat >/usr/local/bin/notes <<'END'
#!/usr/bin/perl
use IO::Socket::INET;
${isBroken ? 'exit 3;' : ''}
alarm ${lifeSeconds};
my $server = IO::Socket::INET->new(LocalPort => 8000, Listen => 5, ReuseAddr => 1) or die;
while (my $client = $server->accept) { print $client "${version}\\n"; close $client }
END
chmod +x /usr/local/bin/notes
printf '[Service]\\nExecStart=/usr/local/bin/notes\\n[Install]\\nWantedBy=multi-user.target\\n' >/etc/systemd/system/notes.service
systemctl daemon-reload; systemctl enable notes; systemctl reset-failed notes || :; systemctl restart notes`;

export async function startPatchSite(name: string, extraPackages: readonly string[] = []) {
  const template = await debianSshTemplate(extraPackages);
  const site = await startStackNode(name);
  const { node, folder, ryokan, attempt } = site;
  await copyFile(template, join(node.dataDir, 'storage/template/cache/debian.tar.zst'));
  const repository = new AptRepository(join(folder, 'repository'), '/unused');
  const publish = (version: number, postinst = notesService(version)) =>
    repository.add({ name: 'notes', version, postinst });
  await publish(1);
  const gateway = /inet ([\d.]+)/.exec(await node.namespace.run('ip', '-4', 'address', 'show', 'vmbr0'))?.[1];
  // BusyBox ignores If-Modified-Since, whose seconds are too coarse for a repository that changes this quickly.
  const httpd = ['busybox', 'httpd', '-f', '-p', `${gateway}:${repositoryPort}`, '-h', repository.folder];
  const [program = '', ...args] = [...node.namespace.prefix, ...httpd];
  const server = spawn(program, args, { stdio: 'ignore' });
  const shell = (guest: string, script: string) => ryokan(`exec ${guest} -- sh -ec`, script);
  const succeeds = async (guest: string, script: string) =>
    (await attempt(`exec ${guest} -- sh -c`, script)).code === 0;
  const rows = async () => JSON.parse(await ryokan('updates -o json')) as GuestUpdates[];
  return {
    ...site,
    publish,
    shell,
    succeeds,
    rows,
    rowOf: async (guest: string) => (await rows()).find((row) => row.name === guest),
    launch: (guest: string) => ryokan(`launch local:vztmpl/debian.tar.zst ${guest} --disk 1`),
    /** Waits for the guest's network, makes the repository its only source, and installs the newest version. */
    async install(guest: string) {
      const isUp = () => succeeds(guest, `bash -c ': </dev/tcp/${gateway}/${repositoryPort}'`);
      await waitFor(isUp, { timeout: 900, every: 1000, what: `the network of ${guest}` });
      await shell(
        guest,
        `rm -f /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/*prox*
        echo 'deb [trusted=yes] http://${gateway}:${repositoryPort} ./' >/etc/apt/sources.list
        apt-get update; apt-get -y install notes`,
      );
    },
    /** Returns the version that responds, or undefined. */
    async served(guest: string): Promise<number | undefined> {
      const { code, stdout } = await attempt(`exec ${guest} -- bash -c`, 'cat </dev/tcp/127.0.0.1/8000');
      return code === 0 ? Number(stdout) : undefined;
    },
    async stop() {
      server.kill();
      const guests = JSON.parse(await ryokan('list -o json')) as { vmid: number }[];
      if (guests.length > 0) await attempt(`stop ${guests.map(({ vmid }) => vmid).join(' ')} --force`);
      await site.stop();
    },
  };
}
