/**
 * Checks that the Web UI does not submit the input of a hidden field. A field that is rendered under a condition
 * must take its value from `useShownState`, or be listed here with the reason why its input cannot leak.
 * Resetting a field when it unmounts would not do: wizards unmount the fields of the other steps.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAst } from 'vite';
import { expect, test } from 'vitest';
import { inProject } from '../checkout.ts';

const fixed = 'the input of the user cannot hide them';
const dropped = 'the submit handler tests the same condition';
const cleared = 'the change that hides them also clears them';
const steps = 'they belong to another step of the same form';
const filter = 'they select a view and are not submitted';

/** Number of conditional fields without `useShownState`, and the reason or the function that makes them safe. */
const reviewed: Readonly<Record<string, readonly [count: number, reason: string]>> = {
  'forms/copy-target.tsx': [1, fixed],
  'forms/pool-field.tsx': [1, 'useChoice'],
  'forms/templates/catalogue-table.tsx': [1, filter],
  'forms/upload-dialog.tsx': [2, steps],
  'forms/wizard/container/step-disks.tsx': [4, 'createParams'],
  'forms/wizard/container/step-network.tsx': [2, 'createParams'],
  'forms/wizard/container/switches.tsx': [1, fixed],
  'forms/wizard/general-fields.tsx': [2, fixed],
  'forms/wizard/vm/step-cpu-memory.tsx': [1, 'createParams'],
  'forms/wizard/vm/step-disks.tsx': [2, 'createParams'],
  'forms/wizard/vm/step-network.tsx': [2, 'createParams'],
  'forms/wizard/vm/step-os.tsx': [2, 'createParams'],
  'forms/wizard/vm/step-system.tsx': [3, 'createParams'],
  'pages/account/login-again-dialog.tsx': [2, dropped],
  'pages/account/second-step.tsx': [2, cleared],
  'pages/classes/action-dialogs.tsx': [1, 'shown whenever it has a value'],
  'pages/classes/class-dialog.tsx': [4, dropped],
  'pages/classes/classes-page.tsx': [1, filter],
  'pages/classes/roster-preview.tsx': [3, cleared],
  'pages/datacenter/access/access-dialogs.tsx': [1, fixed],
  'pages/datacenter/access/edit-dialogs.tsx': [1, fixed],
  'pages/datacenter/acme/plugin-dialog.tsx': [1, fixed],
  'pages/datacenter/acme/register-dialog.tsx': [4, dropped],
  'pages/datacenter/backup/backup-job-dialog.tsx': [2, 'shown whenever it has a value'],
  'pages/datacenter/backup/guest-selection-fields.tsx': [4, 'selectionParams'],
  'pages/datacenter/backup/owned-job-fields.tsx': [2, dropped],
  'pages/datacenter/cluster/recover-guests-dialog.tsx': [1, fixed],
  'pages/datacenter/ha/resource-dialog.tsx': [1, fixed],
  'pages/datacenter/ha/rule-dialog.tsx': [4, dropped],
  'pages/datacenter/mappings/entry-field.tsx': [3, cleared],
  'pages/datacenter/mappings/mapping-dialog.tsx': [4, cleared],
  'pages/datacenter/metrics/server-dialog.tsx': [6, 'shownOptions'],
  'pages/datacenter/notifications/alert-setup.tsx': [9, dropped],
  'pages/datacenter/notifications/matcher-dialog.tsx': [1, fixed],
  'pages/datacenter/notifications/rule-editor.tsx': [2, 'toMatch'],
  'pages/datacenter/notifications/target-dialog.tsx': [4, dropped],
  'pages/datacenter/notifications/target-fields.tsx': [13, 'optionsOf'],
  'pages/datacenter/options/option-dialog.tsx': [5, 'writeOption'],
  'pages/datacenter/power/power-job-dialog.tsx': [2, dropped],
  'pages/datacenter/realms/realm-dialogs.tsx': [2, dropped],
  'pages/datacenter/realms/realm-fields.tsx': [3, fixed],
  'pages/datacenter/reclaim/reclaim-dialogs.tsx': [1, fixed],
  'pages/datacenter/replication/replication-dialog.tsx': [2, fixed],
  'pages/datacenter/sdn/object-dialog.tsx': [1, dropped],
  'pages/datacenter/sdn/option-field.tsx': [4, fixed],
  'pages/datacenter/sites/add-dialogs.tsx': [1, steps],
  'pages/datacenter/sites/grant-fields.tsx': [2, dropped],
  'pages/datacenter/sites/site-dialogs.tsx': [1, fixed],
  'pages/datacenter/storage/storage-fields.tsx': [2, fixed],
  'pages/datacenter/storage/storage-form.tsx': [3, steps],
  'pages/datacenter/storage/storage-key.tsx': [1, cleared],
  'pages/datacenter/storage/storage-use-fields.tsx': [4, 'withoutHiddenChanges'],
  'pages/datacenter/updates/run-panel.tsx': [1, steps],
  'pages/datacenter/updates/guest-update-dialogs.tsx': [1, fixed],
  'pages/guest/actions/clone-dialog.tsx': [1, cleared],
  'pages/guest/actions/migrate-form.tsx': [1, cleared],
  'pages/guest/backups/boot-test-dialog.tsx': [2, fixed],
  'pages/guest/backups/restore-dialog.tsx': [1, fixed],
  'pages/guest/config/check-form.tsx': [3, 'checkValue'],
  'pages/guest/config/option-dialog.tsx': [3, fixed],
  'pages/guest/console/serial-tab.tsx': [1, filter],
  'pages/guest/container/mount-dialogs.tsx': [7, dropped],
  'pages/guest/container/net-device-dialog.tsx': [2, cleared],
  'pages/guest/firewall/options.tsx': [2, fixed],
  'pages/guest/firewall/rule-dialog.tsx': [10, 'hiddenFields'],
  'pages/guest/notes.tsx': [1, fixed],
  'pages/guest/snapshots/snapshot-dialogs.tsx': [1, fixed],
  'pages/guest/vm/cloudinit/cloudinit-dialogs.tsx': [2, dropped],
  'pages/guest/vm/cloudinit/snippet-dialog.tsx': [2, fixed],
  'pages/guest/vm/dialogs/cdrom-dialog.tsx': [1, fixed],
  'pages/guest/vm/dialogs/disk-dialog.tsx': [3, fixed],
  'pages/guest/vm/dialogs/pci-dialog.tsx': [2, cleared],
  'pages/guest/vm/dialogs/reassign-dialog.tsx': [1, dropped],
  'pages/guest/vm/dialogs/remove-device-dialog.tsx': [1, fixed],
  'pages/images/registries-dialog.tsx': [1, fixed],
  'pages/import/assistant/adoption-dialog.tsx': [2, steps],
  'pages/import/assistant/connect-dialog.tsx': [6, dropped],
  'pages/import/assistant/override-fields.tsx': [1, dropped],
  'pages/import/assistant/page.tsx': [2, filter],
  'pages/import/choice-fields.tsx': [4, 'importParams'],
  'pages/import/import-page.tsx': [1, cleared],
  'pages/import/source-field.tsx': [1, fixed],
  'pages/launch/application-fields.tsx': [1, dropped],
  'pages/launch/launch-form.tsx': [1, fixed],
  'pages/launch/place-fields.tsx': [1, fixed],
  'pages/login.tsx': [2, dropped],
  'pages/logs/filters.tsx': [1, filter],
  'pages/node/certificates/acme-dialog.tsx': [1, dropped],
  'pages/node/disks/disk-dialogs.tsx': [2, dropped],
  'pages/node/network/interface-dialog.tsx': [9, fixed],
  'pages/node/system/migrate-all-dialog.tsx': [1, 'has no effect while it is hidden'],
  'pages/node/updates/available.tsx': [1, fixed],
  'pages/permissions/add-permission.tsx': [3, cleared],
  'pages/permissions/path-field.tsx': [1, 'the list above it shows the same value'],
  'pages/permissions/role-dialog.tsx': [1, fixed],
  'pages/san/san-wizard.tsx': [1, fixed],
};

interface Node {
  readonly type?: string;
  readonly start: number;
  readonly end: number;
  readonly [key: string]: unknown;
}

const field =
  /^<(\w*Fields?|\w+Picker|Checkbox|Radio|RadioOptions|FormSelect|StorageSelect|TextInput|TextArea)\b/;
const branches: Readonly<Record<string, readonly string[]>> = {
  ConditionalExpression: ['consequent', 'alternate'],
  IfStatement: ['consequent', 'alternate'],
  LogicalExpression: ['right'],
  SwitchCase: ['consequent'],
};

/** Returns the conditional fields whose value does not follow their visibility, as `line: <Name`. */
function unguardedFields(source: string): string[] {
  const found: string[] = [];
  const textOf = (node: Node) => source.slice(node.start, node.end);
  const walk = (node: Node, scope: string, conditions: readonly string[]): void => {
    const name = node.type === 'JSXOpeningElement' ? field.exec(textOf(node))?.[0] : undefined;
    if (name && conditions.length > 0) {
      const value = /\svalue=\{(\w+)\}/.exec(textOf(node))?.[1];
      const hook = value && new RegExp(`\\[${value}, \\w+\\] = (\\w+)`).exec(scope)?.[1];
      // A select that is hidden for lack of alternatives has the only choice as its value.
      const isOnlyChoice = hook === 'useChoice' && conditions.every((text) => /^\w+\.length > 1$/.test(text));
      if (hook !== 'useShownState' && !isOnlyChoice)
        found.push(`${source.slice(0, node.start).split('\n').length}: ${name}`);
    }
    const inner = node.type === 'FunctionDeclaration' ? textOf(node) : scope;
    for (const [key, value] of Object.entries(node)) {
      const isBranch = branches[node.type ?? '']?.includes(key);
      const next = isBranch ? [...conditions, textOf((node.test ?? node.left ?? node) as Node)] : conditions;
      for (const child of [value].flat())
        if (child && typeof child === 'object') walk(child as Node, inner, next);
    }
  };
  walk({ ...parseAst(source, { lang: 'tsx' }) }, '', []);
  return found;
}

test('finds a conditional field with plain state', () => {
  const form = (hook: string, condition = 'isOn') =>
    `function Form() { const [on, setOn] = ${hook}(); return ${condition} ? <CheckField value={on} /> : null; }`;
  expect(unguardedFields(form('useState'))).toEqual(['1: <CheckField']);
  expect(unguardedFields(form('useChoice'))).toEqual(['1: <CheckField']);
  expect(unguardedFields(form('useChoice', 'nodes.length > 1'))).toEqual([]);
  expect(unguardedFields(form('useShownState'))).toEqual([]);
});

test('every conditional field uses useShownState or has been reviewed', () => {
  const root = inProject('packages/web/src');
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((file) =>
    file.endsWith('.tsx'),
  );
  const problems = files.flatMap((file) => {
    const fields = unguardedFields(readFileSync(join(root, file), 'utf8'));
    const [count = 0] = reviewed[file] ?? [];
    return fields.length === count
      ? []
      : [`${file} has ${fields.length}, reviewed ${count}: ${fields.join(', ')}`];
  });
  expect(problems).toEqual([]);
  expect(Object.keys(reviewed).filter((file) => !files.includes(file))).toEqual([]);
}, 60_000);
