/** Runs the network renderers of Debian's cloud-init, which is unpacked into the test cache and not installed. */
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { packageFiles } from '../network/network-machine.ts';

/** The distribution whose settings each renderer gets. */
export const renderers = {
  netplan: 'ubuntu',
  eni: 'debian',
  networkd: 'arch',
  sysconfig: 'rhel',
  'network-manager': 'fedora',
};

const libraries =
  'yaml jinja2 markupsafe configobj six jsonpatch json-pointer requests urllib3 idna chardet charset-normalizer certifi serial oauthlib';

export const unpackCloudInit = (): Promise<string> =>
  packageFiles(['cloud-init', ...libraries.split(' ').map((name) => `python3-${name}`)]);

/** Returns the text of all files that a renderer writes for a NoCloud network config. */
export async function renderNetwork(
  files: string,
  renderer: keyof typeof renderers,
  config: string,
): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-renderer-'));
  try {
    const [input, output] = [join(folder, 'network-config'), join(folder, 'root')];
    await writeFile(input, config);
    const options = ['-k', 'yaml', '-p', input, '-d', output, '-D', renderers[renderer], '-O', renderer];
    await run('/usr/bin/python3', ['-m', 'cloudinit.cmd.devel.net_convert', ...options], {
      env: { PATH: '/usr/bin:/usr/sbin', PYTHONPATH: join(files, 'usr/lib/python3/dist-packages') },
    });
    const entries = await readdir(output, { recursive: true, withFileTypes: true });
    const written = entries.filter((entry) => entry.isFile());
    return (
      await Promise.all(written.map((file) => readFile(join(file.parentPath, file.name), 'utf8')))
    ).join('\n');
  } finally {
    await rm(folder, { recursive: true });
  }
}
