import { describe, expect, it } from 'vitest';
import { runTest } from './test-support.ts';

describe('help', () => {
  it('prints the usage and parameters of a command', async () => {
    const { code, out } = await runTest(['qm', 'help', 'create'], { columns: 60 });
    expect(code).toBe(0);
    expect(out).toMatchInlineSnapshot(`
      "USAGE: qm create <vmid> [OPTIONS]

        Creates a virtual machine.

        <vmid> <integer> (100 - 999999999)
              The unique ID of the guest.

        --cipassword <string>

        --memory <integer> (16 - N)
              Memory in MiB.
              Default: 512

        --net[n] <string>
              A network device.
              [model=]<virtio|e1000> [,bridge=<bridge-id>]
              [,firewall=<1|0>]
              n: 0 to 3, as in --net0

        --node <node>
              The cluster node name.
              Default: this node

        --onboot <boolean>
              Start it with the node.
              Default: 0

        --sshkeys <urlencoded>

        --tags <tag-list>

        Common options: 'qm help options'.
      "
    `);
  });

  it('prints the same help for help, --help and -h, regardless of other arguments', async () => {
    const help = await runTest(['qm', 'help', 'start']);
    expect(await runTest(['qm', 'start', '--help'])).toEqual(help);
    expect(await runTest(['qm', 'start', '100', '-h'])).toEqual(help);
    expect(await runTest(['ryokan', 'help', 'qm', 'start'])).toEqual(help);
    expect(await runTest(['ryokan', 'qm', 'help', 'boot'])).toEqual(help);
  });

  it('lists the commands of a group, on stderr if no command was given', async () => {
    const requested = await runTest(['qm', 'help']);
    expect(requested.code).toBe(0);
    expect(requested.out).toContain(
      '  qm disk resize <vmid> <disk> <size> [OPTIONS]\n        Grows a disk.\n',
    );
    expect(requested.out).toContain('  qm terminal <vmid> [OPTIONS]\n');
    const missing = await runTest(['qm']);
    expect(missing).toEqual({ code: 2, out: '', err: requested.out });
  });

  it('prints the usage of an API path', async () => {
    const { out } = await runTest(['pvesh', 'usage', '/nodes/x/qemu']);
    expect(out).toMatchInlineSnapshot(`
      "USAGE: pvesh get /nodes/x/qemu [OPTIONS]
      USAGE: pvesh create /nodes/x/qemu --vmid <integer> [OPTIONS]
      "
    `);
    const verbose = await runTest(['pvesh', 'usage', '/nodes/x/qemu/100/config', '-v']);
    expect(verbose.out).toContain('  --delete <configid-list>');
    expect(verbose.out).toContain('Also: qm set');
    expect(verbose.out).not.toContain('--node');
  });

  it('lists the common options and exit codes', async () => {
    const { out } = await runTest(['qm', 'help', 'options']);
    expect(out).toContain('--output-format <text|json|json-pretty|yaml>');
    expect(out).toContain('255 rejected by the API');
  });
});

describe('usage errors', () => {
  it('suggests similar commands for a typo', async () => {
    const { code, err } = await runTest(['qm', 'strat', '100']);
    expect(code).toBe(2);
    expect(err).toBe("unknown command 'qm strat'; did you mean 'qm start'?\n");
  });

  it('lists the subcommands of an incomplete command', async () => {
    const { err } = await runTest(['qm', 'disk']);
    expect(err).toBe("'qm disk' needs one more word:\n  qm disk import\n  qm disk resize\n");
  });

  it('names a comma in the path of an imported disk as the cause', async () => {
    const { err } = await runTest(['qm', 'disk', 'import', '100', '/srv/web, old.img', 'local']);
    expect(err).toContain("'/srv/web, old.img' contains a comma");
  });

  it('prints the synopsis when arguments are missing', async () => {
    const { code, err } = await runTest(['qm', 'disk', 'resize', '100']);
    expect(code).toBe(2);
    expect(err).toBe(
      "missing: <disk> <size>\nUSAGE: qm disk resize <vmid> <disk> <size> [OPTIONS]\n       'qm help disk resize' shows what it takes.\n",
    );
  });

  it('suggests valid verbs and paths for pvesh', async () => {
    expect((await runTest(['pvesh', 'set', '/nodes'])).err).toBe("no 'set' on '/nodes'; there is: get\n");
    expect((await runTest(['pvesh', 'get', '/node'])).err).toContain(
      "there is no path '/node' in the API. Near it: /nodes",
    );
    expect((await runTest(['pvesh', 'gett', '/nodes'])).err).toContain("did you mean 'pvesh get'?");
  });

  it('reports a stopped daemon and a wrong data directory', async () => {
    const { code, err } = await runTest(['qm', 'list']);
    expect(code).toBe(1);
    expect(err).toContain('the node is not running: nothing answers at /nonexistent/daemon.sock.');
    const noData = await runTest(['qm', 'list', '--data', '/elsewhere']);
    expect(noData.err).toContain('there is no node in /elsewhere');
  });
});
