/** Common tasks, under the words that users type for them. Each opens a form or a confirmation. */
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import type { Can } from '../../api/privileges.ts';
import type { Resource } from '../../api/rows.ts';
import { hasAreaPrivilege } from '../../api/session.ts';
import type { PlainKey, Translate } from '../../i18n/index.ts';
import type { Destination } from './pages.ts';

type Task = readonly [isAllowed: boolean, title: PlainKey, path: string, words: string, node?: string];

export function tasksOf(
  t: Translate,
  can: Can,
  mayCreate: boolean,
  rows: readonly Resource[],
  pathname: string,
): Destination[] {
  const mayUpload = hasAreaPrivilege('storage', 'Datastore.AllocateTemplate');
  const nodes = rows.filter(({ type, status }) => type === 'node' && status === 'online');
  const tasks: Task[] = [
    [mayCreate, 'create.launch', '/create/launch', 'create new guest 新規 ゲストを作成'],
    [
      mayCreate,
      'create.vm',
      '/create/qemu',
      'new add install virtual machine windows 新規 vm作成 インストール',
    ],
    [mayCreate, 'create.container', '/create/lxc', 'new add lxc ct 新規 コンテナ作成'],
    [mayCreate, 'create.application', '/create/launch?image=lxc/%2Bregistry', 'new run oci docker 新規'],
    [mayCreate, 'create.stack', `/create/launch?image=lxc/${stackImage}`, 'new docker compose yaml 新規'],
    [mayCreate, 'import.palette', '/create/import', 'ova ovf vmdk qcow2'],
    [hasAreaPrivilege('vms', 'VM.Backup'), 'create.restore', '/create/restore', 'recover guest vm 復元 復旧'],
    [can('/', 'Sys.Modify'), 'palette.protect', '/datacenter/protection', 'schedule backup 定期バックアップ'],
    [mayUpload, 'palette.uploadIso', '/datacenter/images?open=iso', 'add 追加 isoをアップロード'],
    [
      mayUpload,
      'templates.add',
      '/datacenter/images?open=vztmpl',
      'download container ダウンロード コンテナ',
    ],
    [
      can('/sdn', 'SDN.Allocate'),
      'palette.privateNetwork',
      '/datacenter/sdn?open=private',
      'new add isolated vnet 隔離',
    ],
    ...nodes.flatMap(({ node = '' }): Task[] => {
      const mayPower = can(`/nodes/${node}`, 'Sys.PowerMgmt');
      const path = `/node/${node}/summary?open=`;
      return [
        [
          mayPower,
          'palette.rebootNode',
          `${path}reboot`,
          'restart host server ホスト ノード再起動 ノードの再起動',
          node,
        ],
        [
          mayPower,
          'palette.shutdownNode',
          `${path}shutdown`,
          'shutdown power off host server ホスト 電源 停止',
          node,
        ],
      ];
    }),
  ];
  return tasks
    .filter(([isAllowed]) => isAllowed)
    .map(([, title, path, words, node]) => ({
      key: `task:${path}`,
      path,
      words,
      title: node ? `${t(title)}: ${node}` : t(title),
      hint: t('palette.action'),
      rank: !node || pathname.startsWith(`/node/${node}/`) ? 15 : 4,
    }));
}
