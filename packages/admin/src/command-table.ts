/**
 * The commands of the `ryokan` program. After changing this table, run `./ryokan generate`, which updates the
 * copy that the launcher reads.
 */

import { clientCommands } from './client-commands.ts';
import type { Command, CommandTable, Installation } from './command.ts';
import { runClient } from './commands/client.ts';
import { cluster } from './commands/cluster-shutdown.ts';
import { clusterUpdate } from './commands/cluster-update.ts';
import { down } from './commands/down.ts';
import { ha } from './commands/ha-simulate.ts';
import { checkInstallService, installService } from './commands/install-service.ts';
import { installer } from './commands/installer.ts';
import { loginLink } from './commands/login-link.ts';
import { renameNodeCommand } from './commands/rename-node.ts';
import { restoreConfigCommand } from './commands/restore-config.ts';
import { restoreNode } from './commands/restore-node.ts';
import { serve } from './commands/serve.ts';
import { shutdownGuests } from './commands/shutdown-guests.ts';
import { shutdownSan } from './commands/shutdown-san.ts';
import { status } from './commands/status.ts';
import { takeOver } from './commands/take-over.ts';
import { checkUp, runningDemoNode, up } from './commands/up.ts';
import { upgradeShell } from './commands/upgrade-shell.ts';
import { checkWitness, witness } from './commands/witness.ts';
import { checkLab, lab } from './lab/lab.ts';

/** This command also handles every command line that does not start with a command name from the table. */
export const clientCommand: Command = {
  name: 'cli',
  help: [
    {
      usage: `${clientCommands.map(({ name }) => name).join('|')} ...`,
      description: 'Runs a command of the command line client on the node',
    },
    { usage: 'cli help', description: 'Lists the other commands, such as doctor, log and notification' },
  ],
  run: runClient,
};

export const commandTable: CommandTable = [
  [
    {
      name: 'up',
      help: [
        {
          usage:
            'up [--demo] [--data DIR] [--listen ADDR] [--port N] [--node NAME] [--detach]\n[--with-nat-bridge] [--config-folder DIR] [--watchdog NAME]',
          description:
            'Starts the node in the foreground; a checkout first installs missing packages and builds. ' +
            "--demo adds a NAT bridge and the small VM 'demo', and prints how to log in to both. " +
            '--config-folder shows the configuration as files; default: /etc/pve if the data folder is ' +
            '/var/lib/ryokan. --watchdog selects the watchdog for high availability, such as iTCO_wdt; ' +
            'default: the best available',
        },
      ],
      needsRoot: true,
      setsUp: ['x86_64'],
      preflight: async (args): Promise<Installation> => {
        if (!runningDemoNode(args)) await checkUp(args);
        return 'node';
      },
      run: up,
    },
    {
      name: 'down',
      help: [
        {
          usage: 'down [--data DIR] [--guests [--timeout SECONDS]]',
          description:
            'Stops the node. Guests keep running unless you add --guests, which shuts them down first ' +
            'and stops those that are still running after the timeout (120 s)',
        },
      ],
      needsRoot: true,
      ifNotBuilt: 'build',
      run: down,
    },
    {
      name: 'status',
      help: [
        {
          usage: 'status [--data DIR] [--output-format text|json]',
          description:
            "Shows whether the node is running. Exit code: 0 if it is running, 3 if not. The command 'doctor' lists the problems of all nodes, and 'selftest' tests them with temporary guests",
        },
      ],
      ifNotBuilt: 'not-running',
      run: status,
    },
    {
      name: 'login-link',
      help: [
        {
          usage: 'login-link [--data DIR] [--url URL]',
          description:
            'Prints a link that logs you in to the Web UI as root@pam without a password. It works once, ' +
            'within five minutes. URL is the address under which your browser reaches this node',
        },
      ],
      needsRoot: true,
      ifNotBuilt: 'build',
      run: loginLink,
    },
    {
      name: 'rename-node',
      help: [
        {
          usage: 'rename-node NAME [--data DIR]',
          description: 'Renames a node that is not in a cluster. Stop the node and its guests first',
        },
      ],
      needsRoot: true,
      run: renameNodeCommand,
    },
    {
      name: 'restore-config',
      help: [
        {
          usage: 'restore-config [FILE] [--data DIR] [--list] [--cluster]',
          description:
            'Restores a backup of the configuration, by default the newest. Stop the node first. ' +
            'Backups are created daily and before upgrades, in DIR/config-backups. In a cluster, the ' +
            'node then synchronizes with the other nodes; with --cluster, they adopt the restored ' +
            'configuration',
        },
      ],
      needsRoot: true,
      run: restoreConfigCommand,
    },
    {
      name: 'restore-node',
      help: [
        {
          usage: 'restore-node FILE [--data DIR] [--force]',
          description:
            'Rebuilds a lost node from the encrypted copy next to its backups. Requires the node ' +
            'recovery key. --force replaces a node that has guests',
        },
      ],
      needsRoot: true,
      run: restoreNode,
    },
    {
      name: 'install-service',
      help: [
        {
          usage: 'install-service [--data DIR] [options of up]',
          description:
            'Runs the node as a systemd service, now and at every boot, and shuts down guests with the ' +
            'machine. Run it again to change options. Guests keep running',
        },
      ],
      needsRoot: true,
      setsUp: ['x86_64'],
      preflight: async (args): Promise<Installation> => {
        await checkInstallService(args);
        return 'node';
      },
      run: installService,
    },
  ],
  [
    {
      name: 'serve',
      help: [
        {
          usage: 'serve [--data DIR]',
          isInternal: true,
          description: 'Used by the service: starts the existing node, and fails if the data folder is empty',
        },
      ],
      needsRoot: true,
      ifNotBuilt: 'build',
      run: serve,
    },
    {
      name: 'take-over',
      help: [
        {
          usage: 'take-over',
          isInternal: true,
          description: 'Used by the Debian package: removes the units and command links of a checkout',
        },
      ],
      needsRoot: true,
      run: takeOver,
    },
    {
      name: 'shutdown-guests',
      help: [
        {
          usage: 'shutdown-guests [--data DIR]',
          isInternal: true,
          description:
            'Used by the service before the machine shuts down: applies the shutdown policy to highly ' +
            'available guests and shuts down all others',
        },
      ],
      needsRoot: true,
      ifNotBuilt: 'build',
      run: shutdownGuests,
    },
    {
      name: 'shutdown-san',
      help: [
        {
          usage: 'shutdown-san',
          isInternal: true,
          description:
            'Used by the service while the machine shuts down: makes I/O to a SAN fail instead of waiting for a lost path',
        },
      ],
      needsRoot: true,
      ifNotBuilt: 'build',
      run: shutdownSan,
    },
    {
      name: 'upgrade-shell',
      help: [
        {
          usage: 'upgrade-shell [--data DIR]',
          isInternal: true,
          description:
            'Used by the node shell for cmd=upgrade: lists the updates, installs them after a confirmation, ' +
            'and starts a shell',
        },
      ],
      needsRoot: true,
      run: upgradeShell,
    },
    {
      name: 'cluster',
      help: [
        {
          usage: 'cluster shutdown [--data DIR] [--timeout SECONDS] [--resume-on-mains]',
          description:
            'Shuts down all guests and powers off all nodes, for example for a UPS. Stops guests that are ' +
            'still running after the timeout (120 s). When power returns, the cluster starts by itself. ' +
            'With --resume-on-mains, the guests start again instead if the UPS has mains power by then',
        },
        {
          usage:
            'cluster update [plan|status|stop|resume|cancel] [--data DIR] [--nodes LIST] [--reboot auto|always|never]\n[--shutdown-guests] [--allow-removals] [--no-refresh] [--yes] [--detach] [--output-format text|json]',
          description:
            'Shows a plan, then updates one node at a time: installs the updates and verifies it. ' +
            'If it must reboot, its guests migrate away and back. Stops at the first failure',
        },
      ],
      needsRoot: true,
      ifNotBuilt: 'build',
      run: (args) => (args[0] === 'update' ? clusterUpdate(args.slice(1)) : cluster(args)),
    },
  ],
  [
    {
      name: 'witness',
      help: [
        {
          usage:
            'witness [ADDRESS] [--fingerprint FINGERPRINT] [--join-token TOKEN] [--address ADDR] [--name NAME]\n[--detach|--service] [--data DIR]',
          description:
            'Adds a vote to the cluster at ADDRESS. Run it on a Debian machine that is not a node of ' +
            "the cluster; 'pvecm qdevice setup' prints the complete command. --service starts it at " +
            'boot',
        },
      ],
      needsRoot: true,
      setsUp: ['x86_64', 'aarch64'],
      preflight: (args) => {
        checkWitness(args);
        return 'witness';
      },
      run: witness,
    },
  ],
  [
    {
      name: 'ha',
      help: [
        {
          usage: 'ha simulate DIR [--timing pve|ryokan] [--output-format text|json]',
          description:
            'Runs a scenario of the Proxmox VE HA simulator and shows which services start where and ' +
            'when, with the intervals and timeouts of Proxmox VE or of Ryokan',
        },
      ],
      run: ha,
    },
  ],
  [
    {
      name: 'installer',
      help: [
        {
          usage: 'installer validate FILE',
          description: 'Checks an answer file for an unattended installation from the ISO',
        },
        {
          usage: 'installer plan FILE [--hardware INVENTORY] [--output-format text|json]',
          description:
            'Shows what the answer file would do to this machine, or to the one that INVENTORY describes. ' +
            'Changes nothing',
        },
        {
          usage:
            'installer prepare-iso ISO --fetch-from iso|partition|http [--answer-file FILE]\n[--partition-label LABEL] [--url URL] [--cert-fingerprint FINGERPRINT]\n[--answer-auth-token-file FILE|-] [--on-first-boot SCRIPT] [--output FILE]',
          description:
            'Writes a copy of the ISO that installs without questions. The answer file is in the copy, on a ' +
            'partition with the label proxmox-ais, or on a server',
        },
        {
          usage: 'installer run [--interactive]',
          isInternal: true,
          description: 'Used by the ISO: installs a node on this machine. Refuses to run on any other system',
        },
        {
          usage: 'installer inventory',
          description:
            'Prints the disks and interfaces of this machine as JSON, for --hardware and for filters',
        },
        {
          usage: 'installer first-boot [banner]',
          isInternal: true,
          description:
            'Used by the services of a node from the ISO: completes the setup, and shows the address on the console',
        },
      ],
      run: installer,
    },
  ],
  [clientCommand],
  [
    {
      name: 'lab',
      help: [
        {
          usage:
            'lab up|down|status [--nodes N] [--ceph] [--second-site [--delay MS]]\n[--output-format text|json]',
          description:
            'Creates a test cluster on this machine: three nodes (or N) named pve1, pve2 and so on, in ' +
            'a separate network, with a shared storage. --ceph also sets up Ceph on emulated disks. ' +
            'Data folder: /var/lib/ryokan-lab (--data DIR)',
        },
        {
          usage: 'lab cut|heal|kill|start NODE',
          description:
            'cut disconnects a node from the network until heal. kill simulates a power failure: all ' +
            'processes and guests of the node end immediately, until start',
        },
      ],
      needsRoot: true,
      preflight: (args) => (checkLab(args).startsNodes ? 'node' : undefined),
      run: lab,
    },
  ],
];
