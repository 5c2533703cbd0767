/** API methods for classes: stored plans that give each member an account, a pool, guests and a network. */
import { defineMethod } from '../../method.ts';
import { ClassCeiling, classSettings, maxClassImages } from '../../schema/pools/class.ts';
import { quotaEnd, quotaLimits } from '../../schema/pools/quota.ts';
import { RosterOptions } from '../../schema/pools/roster.ts';
import { Bit, Enum, Format, Node, Null, type Static, StorageId, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const poolid = Format('pve-poolid', { description: 'Pool of the class, such as school/linux101.' });
const member = Optional(
  Type.Array(Type.String({ pattern: '\\S+', maxLength: 128 }), {
    description: 'Only these members, by their login. The realm `pve` is optional. Default: all.',
  }),
);
const permission = { perm: '/pool/{poolid}', privs: ['Pool.Teach', 'Pool.Allocate'], any: true } as const;
const onNode = { permission, proxyTo: 'node', returns: Type.String(), extension: true } as const;

/** In base64, such a file still fits into a request. */
export const maxRosterFileBytes = 300_000;

const roster = Type.String({
  pattern: '[A-Za-z0-9+/]*={0,2}',
  maxLength: (maxRosterFileBytes / 3) * 4,
  confidential: true,
  description:
    'Roster file (CSV or .xlsx) in base64. Each row gets a new account. Replaces the group or the earlier roster.',
});

const {
  container,
  'own-networks': own,
  'forward-ssh': ssh,
  'allow-create': create,
  ...values
} = classSettings;

const classSummary = Type.Object({
  poolid: Type.String(),
  node: Type.String({ description: 'Node on which new guests are created.' }),
  ...values,
  container: Bit(container.description),
  'own-networks': Bit(own.description),
  'forward-ssh': Bit(ssh.description),
  'allow-create': Bit(create.description),
  image: Type.Array(Type.String()),
  limits: Type.Object(quotaLimits),
  end: quotaEnd,
  members: Type.Integer(),
  incomplete: Type.Integer({ description: 'Number of members who lack something that the plan gives them.' }),
});
export type ClassSummary = Static<typeof classSummary>;

export const classList = defineMethod({
  id: 'classes.list',
  verb: 'GET',
  path: '/cluster/classes',
  description: 'Lists the classes that the caller manages.',
  params: Type.Object({}),
  returns: Type.Array(classSummary),
  permission: { user: 'all' },
  extension: true,
});

const classMember = Type.Object({
  member: Type.String({ description: "The member's login." }),
  poolid: Type.String(),
  userid: Type.String(),
  name: Optional(Type.String()),
  state: Enum(['ready', 'incomplete', 'former'], {
    description: 'former: the member has left, or the account was deleted. The guests are kept.',
  }),
  network: Optional(Type.String()),
  end: quotaEnd,
  guests: Type.Array(
    Type.Object({
      vmid: Type.Integer(),
      image: Optional(Type.String({ description: 'Absent if the class has not created the guest.' })),
      port: Optional(Type.Integer({ description: 'Port of the node that is forwarded to SSH.' })),
    }),
  ),
});
export type ClassMemberRow = Static<typeof classMember>;

export const classMembers = defineMethod({
  id: 'classes.members',
  verb: 'GET',
  path: '/cluster/classes/members',
  description: 'Lists the members of a class with their guests.',
  params: Type.Object({ poolid }),
  returns: Type.Array(classMember),
  permission,
  extension: true,
});

export const classLogins = defineMethod({
  id: 'classes.logins',
  verb: 'GET',
  path: '/cluster/classes/logins',
  description: 'Returns the logins, initial passwords and SSH commands of the members as a CSV file.',
  params: Type.Object({
    poolid,
    member,
    language: Optional(Enum(['en', 'ja'], { default: 'en', description: 'Language of the column titles.' })),
  }),
  returns: Type.Object({ csv: Type.String() }),
  permission,
  extension: true,
  needsRecentLogin: true,
});

const rosterRows = Type.Array(Type.Object({ row: Type.Integer(), text: Type.String() }));
const rosterProblems = Type.Array(
  Type.Object({
    row: Optional(Type.Integer()),
    message: Type.String(),
    texts: Texts(),
    question: Optional(Bit('`keep-rows` makes the row a member.')),
  }),
);
const column = Optional(Type.Integer());
const rosterLayout = Type.Object(
  {
    sheets: Type.Array(Type.String(), { description: 'Empty unless the file is a workbook.' }),
    sheet: Optional(Type.String()),
    'header-row': Type.Integer({ description: '0 if there is no header.' }),
    columns: Type.Array(
      Type.Object({ column: Type.Integer(), heading: Type.String(), example: Type.String() }),
    ),
    fields: Type.Object(
      { login: column, number: column, email: column, name: column, family: column, given: column },
      { description: 'The column of each field, counted from 1.' },
    ),
    rows: rosterRows,
  },
  { description: 'How the file was read. Absent if it cannot be split into rows.' },
);

export const classPreview = defineMethod({
  id: 'classes.preview',
  verb: 'POST',
  path: '/cluster/classes/preview',
  description:
    'Reads a roster file, and reports whom it would add to a class or drop from it. Changes nothing.',
  params: Type.Object({
    poolid,
    roster,
    ...RosterOptions.properties,
    'login-prefix': classSettings['login-prefix'],
  }),
  returns: Type.Object({
    members: Type.Array(
      Type.Object({ row: Type.Integer(), userid: Type.String(), name: Type.String(), new: Bit() }),
    ),
    leaving: Type.Array(Type.String(), { description: 'Present members whom the file does not list.' }),
    ignored: rosterRows,
    errors: rosterProblems,
    warnings: rosterProblems,
    layout: Optional(rosterLayout),
  }),
  permission,
  dryRun: 'documents',
  extension: true,
});

export const classApply = defineMethod({
  id: 'classes.apply',
  verb: 'POST',
  path: '/nodes/{node}/classes',
  description:
    'Creates or changes a class, and brings the cluster in line with it. Omitted settings stay as they are, and the limits apply to each member. Deletes no guest or account.',
  params: Type.Object({
    node: Node(),
    poolid,
    create: Optional(Type.Boolean({ description: 'Fail if the class exists, instead of changing it.' })),
    roster: Optional(roster),
    ...RosterOptions.properties,
    image: Optional(
      Type.Array(Type.String({ pattern: '\\S.*', maxLength: 8192 }), {
        maxItems: maxClassImages,
        description: 'Each member gets a guest from each image. Takes whatever a launch takes.',
      }),
    ),
    ...classSettings,
    ...quotaLimits,
    end: quotaEnd,
    delete: Optional(Format('pve-configid-list', { description: 'Settings and limits to remove.' })),
  }),
  task: { type: 'classapply' },
  ...onNode,
});

const action = (name: string, description: string) =>
  defineMethod({
    id: `classes.${name}`,
    verb: 'POST',
    path: `/nodes/{node}/classes/${name}`,
    description,
    params: Type.Object({ node: Node(), poolid, member }),
    task: { type: `class${name}` },
    ...onNode,
  });

export const classStart = action('start', 'Starts the guests of the members of a class.');
export const classShutdown = action('shutdown', 'Shuts down the guests of the members of a class.');
export const classReset = action(
  'reset',
  'Deletes the guests that a class has given its members, with all data, and creates them again from the images.',
);
export const classPassword = action(
  'password',
  'Gives members new passwords, in their guests and in the accounts that the class has created. Those accounts lose their API tokens, second factors and saved SSH keys. Warns about each access that could not be ended.',
);

export const classExtend = defineMethod({
  id: 'classes.extend',
  verb: 'POST',
  path: '/nodes/{node}/classes/extend',
  description: 'Changes the end date of a class, or of some of its members.',
  params: Type.Object({ node: Node(), poolid, member, end: Optional(quotaEnd, false) }),
  task: { type: 'classextend' },
  ...onNode,
});

const removalScope = {
  poolid,
  member,
  former: Optional(
    Type.Boolean({
      description: 'Only former members, and the guests of images that the class no longer has.',
    }),
  ),
  'other-guests': Optional(
    Type.Boolean({
      description: "Also remove the guests in the members' pools that the class has not created.",
    }),
  ),
};

const removalItem = Type.Object({
  kind: Enum(['guest', 'volume', 'network', 'account', 'pool', 'group']),
  id: Type.String(),
  name: Optional(Type.String()),
  member: Optional(Type.String()),
  kept: Bit('It is not deleted, because it does not belong to the class alone.'),
});
export type RemovalItem = Static<typeof removalItem>;

export const classRemoval = defineMethod({
  id: 'classes.removal',
  verb: 'GET',
  path: '/cluster/classes/removal',
  description: 'Lists what the removal of a class or of members would delete, and what it would keep.',
  params: Type.Object(removalScope),
  returns: Type.Object({ items: Type.Array(removalItem), digest: Type.String() }),
  permission,
  extension: true,
});

export const classRemove = defineMethod({
  id: 'classes.remove',
  verb: 'POST',
  path: '/nodes/{node}/classes/remove',
  description:
    'Deletes the guests, networks, accounts and pools that a class has created, for some members or for all. Backups are kept.',
  params: Type.Object({
    node: Node(),
    ...removalScope,
    digest: Optional(
      Type.String({
        maxLength: 64,
        description: 'From the list of the removal. Refuses if that has changed.',
      }),
    ),
  }),
  task: { type: 'classremove' },
  ...onNode,
});

export const classDelegate = defineMethod({
  id: 'classes.delegate',
  verb: 'PUT',
  path: '/cluster/classes/ceiling',
  description:
    'Lets a teacher run classes in a pool, which is created if necessary. The limits apply to all of these classes together. Omitted settings stay as they are.',
  params: Type.Object({
    poolid: Format('pve-poolid', { description: 'Pool that contains the classes, such as school.' }),
    teacher: Optional(Format('pve-userid', { description: 'Gets the role PVETeacher on the pool.' })),
    ...Type.Partial(ClassCeiling).properties,
    storage: Optional(StorageId('Storage to add to the pool, for images and disks.')),
    bridge: Optional(Format('pve-bridge-id', { description: 'Network to add to the pool.' })),
    ...quotaLimits,
    end: quotaEnd,
    delete: Optional(Format('pve-configid-list', { description: 'Limits to remove, `end` or `groups`.' })),
  }),
  returns: Null(),
  permission: { perm: '/', privs: ['Permissions.Modify', 'Sys.Modify'] },
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan class delegate', args: ['poolid'] },
});
