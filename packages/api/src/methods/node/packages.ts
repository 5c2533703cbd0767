/** API methods that list and update the Debian packages of a node. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Null, Texts, Type } from '../../schema/types.ts';
import { CephOverride } from '../ceph/override.ts';

const Optional = Type.Optional;
const nodeOnly = Type.Object({ node: Node() });

const audits = { perm: '/nodes/{node}', privs: ['Sys.Audit'] } as const;
const modifies = { perm: '/nodes/{node}', privs: ['Sys.Modify'] } as const;
const Names = (description: string) => Type.Array(Type.String(), { description });

const packageFields = {
  Package: Type.String(),
  Title: Type.String(),
  Description: Type.String(),
  Arch: Type.String(),
  Origin: Type.String(),
  Priority: Type.String(),
  Section: Type.String(),
  Version: Type.String({ description: 'Version that an upgrade would install.' }),
  OldVersion: Optional(Type.String({ description: 'Installed version.' })),
  NotifyStatus: Optional(Type.String({ description: 'Version that the last notification announced.' })),
  Security: Optional(
    Bit('Extension: the update installs or supersedes a version from a security repository.'),
  ),
};

export const nodeAptIndex = defineMethod({
  id: 'nodes.apt.index',
  verb: 'GET',
  path: '/nodes/{node}/apt',
  description: 'Directory of the package lists.',
  params: nodeOnly,
  returns: Type.Array(Type.Object({ id: Type.String() })),
  permission: { user: 'all' },
});

export const nodeAptUpdates = defineMethod({
  id: 'nodes.apt.updates',
  verb: 'GET',
  path: '/nodes/{node}/apt/update',
  description: 'Lists the available updates, as of the last refresh of the package lists.',
  params: nodeOnly,
  returns: Type.Array(Type.Object(packageFields)),
  permission: modifies,
  proxyTo: 'node',
  cli: {
    command: 'pvenode updates list',
    columns: ['Package', 'OldVersion', 'Version', 'Origin', 'Security'],
  },
});

export const nodeAptLastCheck = defineMethod({
  id: 'nodes.apt.last-check',
  verb: 'GET',
  path: '/nodes/{node}/apt/last-check',
  extension: true,
  description:
    'Returns the updates that the last check found, without waiting for apt. They may be outdated. The result has no fields before the first check.',
  params: nodeOnly,
  returns: Type.Object({
    time: Optional(Type.Integer({ renderer: 'timestamp', description: 'Time of the check.' })),
    updates: Optional(Type.Array(Type.Object(packageFields))),
  }),
  permission: modifies,
  proxyTo: 'node',
});

export const nodeAptVersions = defineMethod({
  id: 'nodes.apt.versions',
  verb: 'GET',
  path: '/nodes/{node}/apt/versions',
  description: 'Lists the installed packages of Ryokan, the kernel and the programs that run guests.',
  params: nodeOnly,
  returns: Type.Array(
    Type.Object({
      ...packageFields,
      CurrentState: Enum(['Installed', 'UnPacked', 'HalfConfigured', 'HalfInstalled']),
      RunningKernel: Optional(Type.String({ description: 'Only for the package ryokan.' })),
      ManagerVersion: Optional(Type.String({ description: 'Running version. Only for the package ryokan.' })),
    }),
  ),
  permission: audits,
  proxyTo: 'node',
});

export const nodeAptRefresh = defineMethod({
  id: 'nodes.apt.refresh',
  verb: 'POST',
  path: '/nodes/{node}/apt/update',
  description: 'Refreshes the package lists from the repositories. Nothing is installed.',
  params: Type.Object({
    node: Node(),
    notify: Optional(Type.Boolean({ default: false, description: 'Send a notification about new updates.' })),
    quiet: Optional(Type.Boolean({ default: false, description: 'Log only errors and the result.' })),
  }),
  returns: Type.String(),
  permission: modifies,
  proxyTo: 'node',
  task: { type: 'aptupdate' },
  cli: { command: 'pvenode updates refresh' },
});

export const acceptedDigest = Optional(
  Type.String({ maxLength: 64, description: 'Fail if the updates differ from those with this digest.' }),
);

export const allowRemovals = Optional(
  Type.Boolean({ default: false, description: 'Continue if the updates require removing packages.' }),
);

export const nodeAptUpgrade = defineMethod({
  id: 'nodes.apt.upgrade',
  verb: 'POST',
  path: '/nodes/{node}/apt/upgrade',
  extension: true,
  description:
    'Installs all available updates. Modified configuration files are kept, and the node is not rebooted.',
  params: Type.Object({
    node: Node(),
    digest: acceptedDigest,
    'allow-removals': allowRemovals,
    'download-only': Optional(Type.Boolean({ default: false, description: 'Only download the packages.' })),
    override: CephOverride("Update Ceph's packages even if Ceph cannot spare the node."),
  }),
  returns: Type.String(),
  permission: modifies,
  proxyTo: 'node',
  task: { type: 'aptupgrade' },
  cli: { command: 'pvenode updates install' },
});

export const nodeAptCleanupPlan = defineMethod({
  id: 'nodes.apt.cleanupPlan',
  verb: 'GET',
  path: '/nodes/{node}/apt/cleanup',
  extension: true,
  description: 'Lists the installed kernels, and what a cleanup would remove.',
  params: nodeOnly,
  returns: Type.Object({
    kernels: Type.Array(
      Type.Object({
        release: Type.String(),
        packages: Names('Image, headers and build tools of the kernel.'),
        size: Type.Integer({ renderer: 'bytes' }),
        keep: Optional(Enum(['running', 'newest', 'fallback', 'pinned', 'required'])),
      }),
      { description: 'Newest first. A cleanup removes the kernels that have no reason in `keep`.' },
    ),
    downloads: Type.Integer({ renderer: 'bytes', description: 'Size of the downloaded packages.' }),
    'boot-free': Optional(Type.Integer({ renderer: 'bytes', description: 'Free space in /boot.' })),
    digest: Type.String({ description: 'Identifies the packages that a cleanup would remove.' }),
  }),
  permission: audits,
  proxyTo: 'node',
  cli: { command: 'pvenode updates cleanable' },
});

export const nodeAptCleanup = defineMethod({
  id: 'nodes.apt.cleanup',
  verb: 'POST',
  path: '/nodes/{node}/apt/cleanup',
  extension: true,
  description:
    'Removes old kernels and downloaded packages. The running kernel, its fallback and the newest one are kept.',
  params: Type.Object({
    node: Node(),
    kernels: Optional(Type.Boolean({ default: true, description: 'Remove old kernels.' })),
    downloads: Optional(Type.Boolean({ default: true, description: 'Remove downloaded packages.' })),
    digest: Optional(
      Type.String({
        maxLength: 64,
        description: 'Fail if the old kernels differ from those with this digest.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: modifies,
  proxyTo: 'node',
  task: { type: 'aptcleanup' },
  cli: { command: 'pvenode updates clean' },
});

const kernelTrialStates = ['pending', 'running', 'failed', 'accepted', 'unavailable'] as const;
export type KernelTrialState = (typeof kernelTrialStates)[number];

const kernelTrialFields = {
  'kernel-trial': Optional(
    Enum(kernelTrialStates, {
      description:
        'State of a new kernel. pending: the next boot tries it once. accepted, unavailable: it boots without a trial.',
    }),
  ),
  'kernel-notice': Optional(Type.String({ description: 'Explains `kernel-trial`.' })),
};

export const nodeAptRetryKernel = defineMethod({
  id: 'nodes.apt.retryKernel',
  verb: 'POST',
  path: '/nodes/{node}/apt/retry-kernel',
  extension: true,
  description: 'Lets the next boot try a failed or accepted kernel on trial. The node is not rebooted.',
  params: nodeOnly,
  returns: Null(),
  permission: modifies,
  proxyTo: 'node',
  cli: { command: 'pvenode updates retry-kernel' },
});

export const nodeAptAcceptKernel = defineMethod({
  id: 'nodes.apt.acceptKernel',
  verb: 'POST',
  path: '/nodes/{node}/apt/accept-kernel',
  extension: true,
  description:
    'Makes the new kernel the default without a successful trial. The node does not return to the old one if it fails.',
  params: nodeOnly,
  returns: Null(),
  permission: modifies,
  proxyTo: 'node',
  cli: { command: 'pvenode updates accept-kernel' },
});

export const nodeAptStatus = defineMethod({
  id: 'nodes.apt.status',
  verb: 'GET',
  path: '/nodes/{node}/apt/status',
  extension: true,
  description: 'Summarizes the pending updates of the node, and reports whether it needs a reboot.',
  params: nodeOnly,
  returns: Type.Object({
    updates: Type.Integer({ description: 'Number of packages to upgrade or install.' }),
    security: Type.Integer({ description: 'How many of them come from a security repository.' }),
    removals: Names('Packages that the updates would remove.'),
    held: Names('Packages whose update is held back.'),
    broken: Names('Packages whose installation is incomplete.'),
    digest: Type.String({ description: 'Identifies this set of updates and removals.' }),
    installing: Bit('An installation is running.'),
    'reboot-required': Bit(),
    'reboot-expected': Optional(Bit('The updates include a kernel or CPU microcode.')),
    'reboot-packages': Names('Packages that require the reboot, as far as they are known.'),
    ...kernelTrialFields,
    'last-refresh': Optional(
      Type.Integer({ renderer: 'timestamp', description: 'Last successful refresh by Ryokan.' }),
    ),
    'lists-outdated': Optional(Bit('The package lists are missing or old, or their last refresh failed.')),
    'refresh-error': Optional(Type.String({ description: 'Reason why the last refresh failed.' })),
    'read-only': Optional(Type.String({ description: 'Reason why this node cannot change packages.' })),
    texts: Texts(),
  }),
  permission: audits,
  proxyTo: 'node',
  cli: { command: 'pvenode updates status' },
});

export const nodeAptReadiness = defineMethod({
  id: 'nodes.apt.readiness',
  verb: 'GET',
  path: '/nodes/{node}/apt/readiness',
  extension: true,
  description: 'Reports what a cluster update checks before and after it reboots the node.',
  params: nodeOnly,
  returns: Type.Object({
    'boot-id': Type.String(),
    interfaces: Names('Bridges and bonds that exist on the node.'),
    connected: Optional(Names('Bridges and bonds that have a port with a link.')),
    'power-problem': Optional(Type.String({ description: 'Reason why the node cannot reboot itself.' })),
    'boot-problem': Optional(Type.String({ description: 'What the newest kernel lacks.' })),
    ...kernelTrialFields,
    'ceph-problem': Optional(Type.String({ description: 'Reason why Ceph cannot spare the node now.' })),
    'ceph-down': Optional(Names('Ceph daemons of the node that are down.')),
    'ceph-recovery': Optional(Type.String({ description: 'What Ceph still has to recover after a reboot.' })),
    texts: Texts(),
  }),
  permission: audits,
  proxyTo: 'node',
});
