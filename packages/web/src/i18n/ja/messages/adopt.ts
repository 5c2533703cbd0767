/** Japanese messages about adopting guests and importing settings from Proxmox VE. */
export const adopt = {
  'adopt.absent': '「{0}」はインポートされていないか、この環境に存在しません。',
  'adopt.adopted': '{0} {1} を引き継ぎました',
  'adopt.autostart': 'ゲストの動作を確認してから、自動起動を有効にし直してください。',
  'adopt.blocked':
    'ゲスト {0} を引き継げません: {1} ほかのゲストだけを引き継ぐには --vmids を指定してください。',
  'adopt.broad': 'この環境の既存のリソースにも適用されます。',
  'adopt.cephLocked':
    'Ceph のイメージ「{0}」は {1} がロックしています。そのホストが故障したのか、Ceph との通信が切れているだけなのかは判別できません。',
  'adopt.cephMirrored':
    'Ceph のイメージ「{0}」は {1} が開いています。ミラーリングなのかゲストなのかは判別できません。',
  'adopt.checking': 'ディスクを確認しています',
  'adopt.databaseInUse': '書き込みが続いています。ホストがまだ動作している可能性があります。',
  'adopt.diskInUse': '「{0}」は使用中です。旧ホストでゲストを停止し、そのホストの電源を切ってください。',
  'adopt.firewall':
    'ファイアウォールのルールを引き継ぎます。データセンターのファイアウォールが有効な場合にのみ適用されます。',
  'adopt.foreignFile':
    '「{0}」が参照している「{1}」は、同じストレージのイメージではありません。qemu-img info で確認してください。',
  'adopt.hostRunning':
    '旧ホスト「{0}」は {1} でまだ動作しており、これらのゲストを起動するおそれがあります。電源を切るか、引き継ぎの代わりにそのホストからインポートしてください。',
  'adopt.invalidDatabase': '破損しているか、形式が異なります。',
  'adopt.invalidLine': '設定の {0} 行目: {1}',
  'adopt.invalidValue': '値「{0}」はこの環境では無効です。',
  'adopt.jobDisabled': '無効な状態で追加します。有効にする前に対象のゲストと保持ポリシーを確認してください。',
  'adopt.jobOmissions': '除外した項目: {0}',
  'adopt.locked':
    'ゲストはロックされていました ({0})。処理が完了していない可能性があるため、ディスクを確認してください。',
  'adopt.namesake': '「{0}」はすでに存在します。同じものであれば --merge を指定してください。',
  'adopt.lacksData':
    '{0}--set {1}=VALUE で割り当てるか、--omit {2} または --skip-missing で除外を確認してください。',
  'adopt.noFactor': '二要素認証を引き継げないため、無効な状態で追加します。',
  'adopt.noMultihost':
    'ZFS プール「{0}」のディスクにはほかのホストからもアクセスできます。multihost プロパティが無効なため、ほかのホストがインポートしているかどうかを ZFS は判別できません。',
  'adopt.noPassword': 'パスワードの再設定が必要です。',
  'adopt.noRealm': '先にレルム「{0}」を追加してください。',
  'adopt.noRecord':
    'ストレージ「{0}」にはほかのホストからもアクセスでき、どのホストがディスクを使用しているかは記録されません。ほかのホストにアイドル状態のゲストがあっても検出できません。',
  'adopt.noRoot': 'ルートディスクのないコンテナは引き継げません。',
  'adopt.noWal':
    'データベースと同じフォルダに config.db-wal がありません。旧ホストにある場合は一緒にコピーしてください。コピーしないと直近の変更が反映されません。',
  'adopt.notAddable': 'フォルダ、ZFS プール、ボリュームグループのいずれでもありません。',
  'adopt.notProxmox': '設定をインポートできるのは Proxmox VE からだけです。',
  'adopt.notRenamable':
    '「{0}」はほかのゲストが使用している可能性があるため、名前を変更できません。このゲストの VMID は変更できません。',
  'adopt.notWatched': 'ほかのホストが「{0}」に書き込んでいるかどうかを確認できません',
  'adopt.otherPool': 'ゲストはプール「{0}」に属しています。',
  'adopt.pathOrSource': 'path と source のどちらか一方を指定してください。',
  'adopt.pendingRemoval': '保留中の削除を取り消します。',
  'adopt.present': 'ゲスト {0} は VMID {1} としてすでに存在します',
  'adopt.privileged': '特権コンテナです。内容を信頼できる場合にのみ起動してください。',
  'adopt.renamed': '「{0}」の名前を「{1}」に変更しました',
  'adopt.replicated':
    'レプリケーションの対象だったため、ほかのホストにより新しいデータがある可能性があります。レプリケーションジョブは引き継ぎません。',
  'adopt.savedMemory': 'Proxmox VE が保存したメモリは読み込めません。VM はディスクから起動します。',
  'adopt.setAside': '以前の Proxmox VE ホストのもので、引き継いだゲストは使用していません',
  'adopt.storageAdded': 'ストレージ「{0}」を追加しました',
  'adopt.storageNotFound':
    '旧ストレージ「{0}」を読み取れません ({1})。現在の場所を --location {2}=PLACE で指定するか、ストレージを追加して --storage-map {3}=STORAGE を指定してください。',
  'adopt.token': 'API トークンとその権限を作成し直してください。',
  'adopt.uncertain':
    '{0} ほかのホストがディスクを使用したまま、こちらでゲストを起動するとデータが壊れます。ほかのホストをストレージから切り離してから、--accept-risk を指定してください。',
  'adopt.unconfirmed':
    '2 台のホストが同じディスクを使用するとデータが壊れます。旧ホストが停止済みまたは再インストール済みで、これらのゲストを起動できないことを確認してから、--hosts-are-off {0} を指定してください。',
  'adopt.unknownGuest': 'データベースにゲスト {0} がありません。',
  'adopt.unreadableDatabase': '「{0}」を Proxmox VE の config.db として読み取れません: {1}',
  'adopt.userDisabled': '無効な状態で追加します。',
  'adopt.vmidTaken': 'VMID {0} は使用中です。--vmid-map {1}=VMID で別の番号を指定してください。',
  'adopt.volumeMissing':
    '「{0}」が見つかりません。ストレージの場所を確認するか、--skip-missing で除外してください。',
  'adopt.newCloudInit': '「{0}」が見つかりません。代わりに新しい cloud-init ドライブを作成します。',
  'adopt.noCloudInit':
    'VM {0} を起動する前に、cloud-init ドライブを追加してください。作成に失敗しました: {1}',
  'adopt.volumeOmitted': '「{0}」が見つかりません。',
  'adopt.volumeTaken': '「{0}」はこのクラスタのゲスト {1} のものです。旧ストレージの場所を確認してください。',
  'adopt.watching': 'ほかのホストからの書き込みがないか、共有ディスクを {0} 秒間監視します',
};
